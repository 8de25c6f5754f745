use async_nats::jetstream::{self, consumer::{pull, PullConsumer}, stream};
use futures::StreamExt;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;
    let js = jetstream::new(client);

    let stream = js.create_stream(stream::Config {
        name: "TRIPS".into(),
        subjects: vec!["trips.*".into()],
        ..Default::default()
    }).await?;
    stream.create_consumer(pull::Config {
        durable_name: Some("invoicing".into()),
        filter_subject: "trips.finished".into(),
        ..Default::default()
    }).await?;
    for status in ["finished", "cancelled", "finished", "finished", "finished"] {
        js.publish(format!("trips.{status}"), "a trip".into()).await?.await?;
    }

    for name in ["worker-1", "worker-2"] {
        let options = async_nats::ConnectOptions::new().name(name);
        let worker = jetstream::new(options.connect(&url).await?);
        let consumer: PullConsumer =
            worker.get_consumer_from_stream("invoicing", "TRIPS").await?;
        let mut batch = consumer.batch().max_messages(2).messages().await?;
        while let Some(msg) = batch.next().await.transpose()? {
            println!("{name} received message {}", msg.info()?.stream_sequence);
            msg.double_ack().await?;
        }
    }
    Ok(())
}
