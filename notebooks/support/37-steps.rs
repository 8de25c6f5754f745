use async_nats::{connection::State, jetstream::consumer::PullConsumer};

let client = async_nats::connect("localhost").await?;
let js = async_nats::jetstream::new(client.clone());
if client.request("nobody", "".into()).await.is_err() {
    println!("= error");
}
let ack = js.publish("full", "".into()).await?;
if ack.await.is_err() {
    println!("= error at the second await");
}
let idle: PullConsumer = js.get_consumer_from_stream("idle", "FULL").await?;
if idle.fetch().messages().await?.next().await.is_none() {
    println!("= empty");
}
let busy: PullConsumer = js.get_consumer_from_stream("busy", "FULL").await?;
let mut messages = busy.messages().await?;
messages.next().await;

let mut echo = client.subscribe("echo").await?;
let pause = || tokio::time::sleep(std::time::Duration::from_millis(50));
println!("ready");
while client.connection_state() == State::Connected {
    pause().await;
}
client.publish("echo", "buffered".into()).await?;
println!("published");
while client.connection_state() != State::Connected {
    pause().await;
}
client.publish("echo", "discarded".into()).await?; // it comes first only if the other one is lost
println!("= {}\ndone", String::from_utf8_lossy(&echo.next().await.unwrap().payload));
