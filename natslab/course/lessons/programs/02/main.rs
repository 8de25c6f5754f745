use futures::StreamExt;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;

    let mut sub = client.subscribe("parcels.*.delivered").await?.take(2);
    client.publish("parcels.eu.delivered", "parcel 1".into()).await?;
    client.publish("parcels.eu.returned", "parcel 2".into()).await?; // no match
    client.publish("parcels.us.delivered", "parcel 3".into()).await?;

    while let Some(msg) = sub.next().await {
        let parcel = std::str::from_utf8(&msg.payload)?;
        let region = msg.subject.split('.').nth(1).unwrap_or_default();
        println!("{parcel} was delivered in {region}");
    }
    Ok(())
}
