use async_nats::RequestErrorKind::{NoResponders, TimedOut};
use futures::StreamExt;

#[tokio::main]
async fn main() -> Result<(), async_nats::Error> {
    let url = std::env::var("NATS_URL")?;
    let client = async_nats::connect(&url).await?;

    let mut sub = client.queue_subscribe("math.add", "adders".into()).await?;
    let responder = client.clone();
    tokio::spawn(async move {
        while let Some(msg) = sub.next().await {
            let text = String::from_utf8_lossy(&msg.payload);
            let sum: i64 = text.split('+').flat_map(str::parse::<i64>).sum();
            if let Some(inbox) = msg.reply {
                responder.publish(inbox, sum.to_string().into()).await.ok();
            }
        }
    });
    let reply = client.request("math.add", "19+23".into()).await?;
    println!("{}", std::str::from_utf8(&reply.payload)?);

    if let Err(error) = client.request("math.divide", "1/0".into()).await {
        match error.kind() {
            NoResponders => println!("no responders"), // nothing was done
            TimedOut => println!("timeout"), // the work may have been done
            _ => return Err(error.into()),
        }
    }
    Ok(())
}
