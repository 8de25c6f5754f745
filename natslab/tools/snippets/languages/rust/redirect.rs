//! Added to a copy of async-nats, to send every connection to the lab.
//! A line that names an option is left out if that version of the crate lacks the option.
#![allow(warnings)]

use crate::{ConnectError, ConnectErrorKind, ConnectOptions, ServerAddr, ToServerAddrs};
use serde_json::Value;
use std::mem::take;
use std::sync::{Mutex, OnceLock};

static NOTES: Mutex<Vec<String>> = Mutex::new(Vec::new());

fn settings() -> &'static Value {
    static SETTINGS: OnceLock<Value> = OnceLock::new();
    let read = || serde_json::from_str(&std::env::var("NATSLAB_SNIPPET").ok()?).ok();
    SETTINGS.get_or_init(|| read().unwrap_or_default())
}

fn is_listed(key: &str, value: impl Into<Value>) -> bool {
    settings()[key].as_array().is_some_and(|values| values.contains(&value.into()))
}

pub(crate) fn address() -> ServerAddr {
    let address = settings()["url"].as_str().and_then(|url| url.parse().ok());
    address.expect("natslab: this program was built as a snippet, and connects only to its lab")
}

pub(crate) fn socket_address() -> std::net::SocketAddr {
    ([127, 0, 0, 1], address().port()).into()
}

fn is_lab(server: &ServerAddr) -> bool {
    ["localhost", "127.0.0.1"].contains(&server.host())
        && (server.port() == address().port() || is_listed("ports", server.port()))
}

/// Returns whether the options asked for TLS.
fn remove_tls(options: &mut ConnectOptions) -> bool {
    take(&mut options.tls_required)
        | take(&mut options.tls_first)
        | take(&mut options.tls_optional)
        | !take(&mut options.certificates).is_empty()
        | options.tls_server_name.take().is_some()
        | options.tls_client_config.take().is_some()
        | options.client_cert.take().is_some()
        | options.client_key.take().is_some()
}

/// Returns whether the options had credentials.
fn remove_credentials(options: &mut ConnectOptions) -> bool {
    let auth = take(&mut options.auth);
    [auth.username, auth.token, auth.jwt, auth.nkey].iter().any(Option::is_some)
        | options.auth_callback.take().is_some()
}

pub(crate) fn redirect(
    addrs: impl ToServerAddrs,
    mut options: ConnectOptions,
) -> Result<(ServerAddr, ConnectOptions), ConnectError> {
    let invalid = |error| ConnectError::with_source(ConnectErrorKind::ServerParse, error);
    let servers: Vec<_> = addrs.to_server_addrs().map_err(invalid)?.collect();
    let has_scheme = |schemes: [&str; 2]| servers.iter().any(|server| schemes.contains(&server.0.scheme()));
    let is_own = servers.iter().all(is_lab);
    let is_own_login = is_own || is_listed("users", options.auth.username.clone());
    let mut dropped = Vec::new();
    if remove_tls(&mut options) || has_scheme(["tls", "wss"]) {
        dropped.push("TLS");
    }
    if has_scheme(["ws", "wss"]) {
        dropped.push("WebSocket");
    }
    if !is_own_login && remove_credentials(&mut options) {
        dropped.push("its credentials");
    }
    let hosts: Vec<_> = servers.iter().map(|server| format!("{}:{}", server.host(), server.port())).collect();
    let mut note = format!("natslab: the connection to {} goes to the lab", hosts.join(", "));
    if !dropped.is_empty() {
        note += &format!(", without {}", dropped.join(" or "));
    }
    let (lab, mut notes) = (address(), NOTES.lock().unwrap());
    if !(is_own && dropped.is_empty()) && !notes.contains(&note) {
        eprintln!("{note}.");
        notes.push(note);
    }
    Ok((lab, options))
}
