if _, err := nc.Request("nobody", nil, time.Minute); err == nats.ErrNoResponders {
	fmt.Println("= error")
}
if _, err := js.Publish(ctx, "full", nil); err != nil {
	fmt.Println("= error")
}
idle, _ := js.Consumer(ctx, "FULL", "idle")
batch, _ := idle.Fetch(1, jetstream.FetchMaxWait(time.Second))
if <-batch.Messages() == nil && batch.Error() == nil {
	fmt.Println("= empty")
}
busy, _ := js.Consumer(ctx, "FULL", "busy")
busy.Consume(func(jetstream.Msg) { time.Sleep(time.Hour) })

echo, _ := nc.SubscribeSync("echo")
down, up := nc.StatusChanged(nats.RECONNECTING), nc.StatusChanged(nats.CONNECTED)
nc.Flush()
fmt.Println("ready")
<-down
nc.Publish("echo", []byte("buffered"))
fmt.Println("published")
<-up
nc.Publish("echo", []byte("discarded")) // it comes first only if the other one is lost
first, _ := echo.NextMsg(time.Minute)
fmt.Printf("= %s\ndone\n", first.Data)
