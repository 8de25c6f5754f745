//! Performs the experiment that its argument names with async-nats. Each result is a line that begins with "=".

use async_nats::jetstream::consumer::{pull, PullConsumer, PushConsumer};
use async_nats::jetstream::{self, message::PublishMessage, AckKind};
use async_nats::{Client, ConnectError, ConnectOptions, Error};
use futures::StreamExt;
use std::env::var;
use std::time::{Duration, Instant};
use tokio::time::sleep;

async fn connect(options: ConnectOptions) -> Result<Client, ConnectError> {
    let options = options.user_and_password(var("NATS_USER").unwrap(), var("NATS_PASSWORD").unwrap());
    options.connect(var("SERVER").unwrap()).await
}

async fn time_requests(client: Client) -> Result<(), Error> {
    let _silent = client.subscribe("silent").await?;
    loop {
        let start = Instant::now();
        client.request("silent", "".into()).await.unwrap_err();
        println!("= {}", start.elapsed().as_secs_f64());
    }
}

async fn run_connected(experiment: &str, client: Client) -> Result<(), Error> {
    let js = jetstream::new(client.clone());
    let consumer: PullConsumer = js.get_consumer_from_stream("pull", "JOBS").await?;
    match experiment {
        "pending" => {
            let (mut flood, mut sync) = (client.subscribe("flood").await?, client.subscribe("sync").await?);
            while let Some(message) = sync.next().await {
                client.publish(message.reply.unwrap(), "".into()).await?;
                if !message.payload.is_empty() {
                    flood.unsubscribe().await?;
                    println!("= {}", flood.by_ref().count().await);
                }
            }
        }
        "request_timeout" => time_requests(client).await?,
        "auto_ack" => {
            let push: PushConsumer = js.get_consumer_from_stream("push", "JOBS").await?;
            consumer.messages().await?.take(2).count().await;
            push.messages().await?.take(2).count().await;
            js.query_account().await?; // flush would not wait for the server
            println!("= pull\n= push");
            std::process::exit(0);
        }
        "drain" => {
            let mut work = client.subscribe("work").await?;
            client.publish("work", "".into()).await?;
            work.next().await;
            let handler = tokio::spawn(async move {
                sleep(Duration::from_secs(3)).await;
                work.count().await
            });
            client.drain().await?;
            println!("= {}", if handler.is_finished() { "yes" } else { "no" });
        }
        "ack_wait" => {
            let _: Duration = pull::Config::default().ack_wait; // Rust converts no number to that by itself
            println!("= not allowed");
            std::process::exit(0);
        }
        "consume" => _ = consumer.messages().await?.count().await,

        // The options that remedies name.
        "prefetch" => _ = consumer.stream().max_messages_per_batch(7).messages().await?.count().await,
        "pull_too_small" => {
            consumer.fetch().max_bytes(8000).messages().await?.count().await;
            consumer.stream().max_bytes_per_batch(7000).messages().await?.count().await;
        }
        "redelivered" | "nak" => {
            let message = consumer.messages().await?.next().await.unwrap()?;
            match experiment {
                "nak" => message.ack_with(AckKind::Nak(Some(Duration::from_secs(7)))).await?,
                _ => message.ack_with(AckKind::Progress).await?,
            }
        }
        "duplicate" => {
            js.send_publish("jobs", PublishMessage::build().message_id("seven")).await?.await?;
            std::process::exit(0);
        }
        "no_echo" => {
            connect(ConnectOptions::new().no_echo()).await?;
        }
        "slow_reply" => {
            time_requests(connect(ConnectOptions::new().request_timeout(Some(Duration::from_secs(2)))).await?).await?
        }
        "rejected" => {
            for _ in 0..2 {
                let first = js.publish("full", "".into()).await?;
                let second: Result<jetstream::publish::PublishAck, _> = first.await;
                println!("= {}", if second.is_ok() { "stored" } else { "error" });
            }
        }
        _ => panic!("no such experiment"),
    }
    sleep(Duration::from_secs(3600)).await;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let options = ConnectOptions::new();
    match std::env::args().nth(1).unwrap().as_str() {
        "reconnect" => {
            let client = connect(options.reconnect_delay_callback(|_| Duration::from_millis(1))).await?;
            let mut until_closed = client.subscribe("nothing").await?;
            println!("= ready");
            until_closed.next().await;
        }
        "first_connect" => println!("= {}", if connect(options).await.is_ok() { "connected" } else { "error" }),
        "url_login" => _ = options.connect(var("SERVER")?.replace("//", "//ann:secret@")).await,
        experiment => run_connected(experiment, connect(options).await?).await?,
    }
    Ok(())
}
