// Appended to a fragment, which is the body of `natslab_fragment`.

/// Any error, with the place of the `?` that returned it.
struct NatslabError(String);

impl<E: std::fmt::Display> From<E> for NatslabError {
    #[track_caller]
    fn from(error: E) -> Self {
        let place = std::panic::Location::caller();
        match place.file() == file!() && place.line() <= NATSLAB_LAST_LINE {
            true => Self(format!("Error at {}:{}: {error}", place.file(), place.line())),
            false => Self(format!("Error: {error}")),
        }
    }
}

async fn natslab_pause() {
    tokio::time::sleep(std::time::Duration::from_millis(100)).await
}

/// Gives the clients that are still in scope time to send what they have queued.
async fn natslab_finish(result: Result<(), NatslabError>) -> Result<(), NatslabError> {
    natslab_pause().await;
    result
}

#[tokio::main]
async fn main() {
    if let Err(NatslabError(message)) = natslab_fragment().await {
        eprintln!("{message}");
        std::process::exit(1);
    }
    // A connection's own tasks end once no task holds its client or one of its subscribers.
    while tokio::runtime::Handle::current().metrics().num_alive_tasks() > 0 {
        natslab_pause().await;
    }
}
