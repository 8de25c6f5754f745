use async_nats::jetstream::{self, consumer::pull, stream, AckKind};
use futures::StreamExt;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;
    let js = jetstream::new(client);

    let stream = js.create_stream(stream::Config {
        name: "REFUNDS".into(),
        subjects: vec!["refunds".into()],
        ..Default::default()
    }).await?;
    let mut consumer = stream.create_consumer(pull::Config {
        durable_name: Some("payout".into()),
        ..Default::default()
    }).await?;
    for amount in ["lots", "5000", "25"] {
        js.publish("refunds", amount.into()).await?.await?;
    }

    let mut balance = 100;
    let mut batch = consumer.batch().max_messages(3).messages().await?;
    while let Some(msg) = batch.next().await.transpose()? {
        match String::from_utf8_lossy(&msg.payload).parse::<u64>() {
            Err(_) => msg.ack_with(AckKind::Term).await?, // a retry cannot help
            Ok(amount) if amount > balance => {
                let delay = Duration::from_secs(3600); // it may succeed later
                msg.ack_with(AckKind::Nak(Some(delay))).await?;
            }
            Ok(amount) => {
                balance -= amount;
                msg.double_ack().await?; // only after the work is done
            }
        }
    }

    let pending = consumer.info().await?.num_ack_pending;
    println!("balance: {balance}, ack pending: {pending}");
    Ok(())
}
