// A worker for the challenge "Work queue". README.md has the contract.

use async_nats::jetstream::{self, consumer::PullConsumer, Message};
use async_nats::{ConnectOptions, Error};
use futures::TryStreamExt;
use tokio::time::{sleep, Duration};

/// Processes one job. To publish, use `msg.context`.
async fn handle(msg: &Message) -> Result<(), Error> {
    println!("received {:?}", msg.payload);
    // your code here
    Ok(())
}

async fn take_job(consumer: &PullConsumer) -> Result<(), Error> {
    let batch = consumer.batch().max_messages(1).expires(Duration::from_secs(1));
    if let Some(msg) = batch.messages().await?.try_next().await? {
        handle(&msg).await?;
        msg.ack().await?;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let options = ConnectOptions::new().reconnect_delay_callback(|_| Duration::from_millis(200));
    let mut js = jetstream::new(options.connect(std::env::var("NATS_URL")?).await?);
    js.set_timeout(Duration::from_secs(2));
    let consumer = js.get_consumer_from_stream("workers", "JOBS").await?;
    loop {
        if let Err(error) = take_job(&consumer).await {
            println!("will try again: {error}"); // a job without an ack is redelivered
            sleep(Duration::from_millis(50)).await;
        }
    }
}
