use async_nats::jetstream::{self, consumer::pull, stream, AckKind};
use futures::StreamExt;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;
    let js = jetstream::new(client);

    let stream = js.create_stream(stream::Config {
        name: "EXPORTS".into(),
        subjects: vec!["exports".into()],
        ..Default::default()
    }).await?;
    // In production, the backoff steps would be seconds or minutes.
    let consumer = stream.create_consumer(pull::Config {
        durable_name: Some("exporter".into()),
        backoff: [200, 400, 30_000].map(Duration::from_millis).into(),
        max_deliver: 5,
        ..Default::default()
    }).await?;
    js.publish("exports", "sales.csv".into()).await?.await?;

    let mut messages = consumer.messages().await?;
    while let Some(msg) = messages.next().await.transpose()? {
        let attempt = msg.info()?.delivered;
        println!("{}: attempt {attempt}", std::str::from_utf8(&msg.payload)?);
        if attempt < 3 {
            continue; // no ack, so the server redelivers
        }
        msg.ack_with(AckKind::Progress).await?; // repeat this during long work
        msg.double_ack().await?;
        break;
    }
    Ok(())
}
