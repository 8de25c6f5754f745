use futures::StreamExt;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;

    // Subscribe first: the server keeps nothing for later subscribers.
    let mut sub = client.subscribe("greetings.en").await?;
    client.publish("greetings.en", "hello from Rust".into()).await?;

    let msg = sub.next().await.ok_or("the subscription has ended")?;
    println!("{} {}", msg.subject, std::str::from_utf8(&msg.payload)?);
    Ok(())
}
