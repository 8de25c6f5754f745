use async_nats::jetstream::{self, consumer::pull, kv, stream, AckKind, Context, Message};
use async_nats::{ConnectOptions, Error};
use futures::TryStreamExt;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::time::{sleep, timeout, Duration};

const MAX_ATTEMPTS: i64 = 10;
const JOB_TIMEOUT: Duration = Duration::from_secs(600);
const SECOND: Duration = Duration::from_secs(1);
static STOPPING: AtomicBool = AtomicBool::new(false);

#[derive(serde::Deserialize)]
struct Charge {
    id: String,
    cents: i64,
    seconds: Option<f64>,
}

#[derive(Debug)]
struct InvalidMessage; // a retry cannot help
impl std::error::Error for InvalidMessage {}
impl std::fmt::Display for InvalidMessage {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        f.write_str("invalid message")
    }
}

// Stage 4: the ID is the key, so a repeat adds no second charge.
async fn handle(ledger: &kv::Store, data: &[u8]) -> Result<(), Error> {
    let charge: Charge = serde_json::from_slice(data).map_err(|_| InvalidMessage)?;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    if !(1..=64).contains(&charge.id.len()) || !charge.id.chars().all(is_allowed) {
        return Err(InvalidMessage.into());
    }
    let work = Duration::try_from_secs_f64(charge.seconds.unwrap_or(0.0));
    sleep(work.unwrap_or_default()).await; // simulates slow work
    ledger.put(charge.id, charge.cents.to_string().into()).await?;
    Ok(())
}

// Stage 6: in-progress acks, until the job ends or times out.
async fn attempt(ledger: &kv::Store, msg: &Message, ack_wait: Duration) -> Result<(), Error> {
    let mut job = std::pin::pin!(timeout(JOB_TIMEOUT, handle(ledger, &msg.payload)));
    loop {
        tokio::select! {
            result = &mut job => return result?,
            _ = sleep(ack_wait / 5) => msg.ack_with(AckKind::Progress).await?,
        }
    }
}

// Stage 5: an ack, a nak with a growing delay, or a dead letter.
async fn process(ledger: &kv::Store, msg: Message, ack_wait: Duration) -> Result<(), Error> {
    let info = msg.info()?;
    if info.delivered <= MAX_ATTEMPTS {
        match attempt(ledger, &msg, ack_wait).await {
            Ok(()) => return Ok(msg.ack().await?),
            Err(error) if error.is::<InvalidMessage>() => {}
            Err(error) => {
                eprintln!("will retry: {error}");
                let delay = SECOND * (1u32 << (info.delivered - 1)).min(60);
                return Ok(msg.ack_with(AckKind::Nak(Some(delay))).await?);
            }
        }
    }
    // Each has its own subject, so a second copy replaces the first.
    let time = info.published.unix_timestamp();
    let subject = format!("dead.CHARGES.{}.{time}", info.stream_sequence);
    msg.context.publish(subject.clone(), msg.payload.clone()).await?.await?;
    eprintln!("dead letter: {subject}");
    Ok(msg.ack_with(AckKind::Term).await?)
}

// Stage 2: create what is missing, and leave the rest as it is.
async fn serve(js: &Context) -> Result<(), Error> {
    let charges = js.get_or_create_stream(stream::Config {
        name: "CHARGES".into(),
        subjects: vec!["charges".into()],
        retention: stream::RetentionPolicy::WorkQueue,
        ..Default::default()
    }).await?;
    js.get_or_create_stream(stream::Config {
        name: "CHARGES_DLQ".into(),
        subjects: vec!["dead.CHARGES.>".into()],
        max_messages_per_subject: 1,
        ..Default::default()
    }).await?;
    let config = kv::Config { bucket: "ledger".into(), ..Default::default() };
    let ledger = match js.get_key_value("ledger").await {
        Ok(ledger) => ledger,
        Err(_) => js.create_key_value(config).await?,
    };
    let config = pull::Config { durable_name: Some("billing".into()), ..Default::default() };
    let mut consumer = charges.get_or_create_consumer("billing", config).await?;
    let ack_wait = consumer.cached_info().config.ack_wait;
    while !STOPPING.load(Relaxed) {
        let batch = consumer.batch().max_messages(1).expires(2 * SECOND);
        match batch.messages().await?.try_next().await? {
            Some(msg) => process(&ledger, msg, ack_wait).await?,
            None => _ = consumer.info().await?, // fails if the consumer is gone
        }
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    // Stage 1: this client never stops reconnecting.
    let options = ConnectOptions::new().name("billing").ping_interval(10 * SECOND);
    let url = std::env::var("NATS_URL")?;
    let servers: Vec<_> = url.split(',').collect();
    let client = options.retry_on_initial_connect().connect(servers).await?;
    let js = jetstream::new(client.clone());
    // Stage 7: a signal ends the loop, but not the current job.
    #[cfg(unix)]
    let mut signal = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    #[cfg(windows)]
    let mut signal = tokio::signal::windows::ctrl_break()?;
    tokio::spawn(async move {
        tokio::select! {
            _ = signal.recv() => {}
            _ = tokio::signal::ctrl_c() => {}
        }
        STOPPING.store(true, Relaxed);
    });
    // Stage 3: start again after an error.
    while !STOPPING.load(Relaxed) {
        if let Err(error) = serve(&js).await {
            eprintln!("{error}");
            sleep(SECOND).await;
        }
    }
    Ok(timeout(2 * SECOND, client.flush()).await??) // sends the last ack
}
