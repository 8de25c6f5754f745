use async_nats::jetstream::{self, stream};

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;
    let js = jetstream::new(client);

    let stream = js.create_stream(stream::Config {
        name: "PARCELS".into(),
        subjects: vec!["parcels.>".into()],
        max_messages: 2,
        discard: stream::DiscardPolicy::New,
        ..Default::default()
    }).await?;

    for parcel in ["parcel 1", "parcel 2", "parcel 3"] {
        let ack = js.publish("parcels.sent", parcel.into()).await?.await;
        match ack.map(|ack| ack.sequence) {
            Ok(seq) => println!("{parcel} is stored with sequence number {seq}"),
            Err(error) => println!("{parcel} failed: {error}"),
        }
    }

    let msg = stream.get_raw_message(2).await?;
    println!("message 2 is {}", std::str::from_utf8(&msg.payload)?);
    Ok(())
}
