// A client of bench/recovery; bench/pauses/clients.py describes its output: roundtrip ENDPOINT TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	mq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func receive(view *mq.MessageView) mq.ConsumerResult {
	fmt.Println("got", string(view.GetBody()))
	return mq.SUCCESS
}

func main() {
	topic := os.Args[2]
	user := &credentials.SessionCredentials{
		AccessKey: os.Getenv("ACCESS_KEY"), AccessSecret: os.Getenv("SECRET_KEY")}
	c, err := mq.NewPushConsumer(
		&mq.Config{Endpoint: os.Args[1], ConsumerGroup: topic, Credentials: user},
		mq.WithPushSubscriptionExpressions(map[string]*mq.FilterExpression{topic: mq.SUB_ALL}),
		mq.WithPushMessageListener(&mq.FuncMessageListener{Consume: receive}))
	must(err)
	must(c.Start())
	p, err := mq.NewProducer(&mq.Config{Endpoint: os.Args[1], Credentials: user}, mq.WithTopics(topic))
	must(err)
	must(p.Start())
	for number := 0; ; time.Sleep(100 * time.Millisecond) {
		fmt.Println("try", number)
		_, err := p.Send(context.Background(), &mq.Message{Topic: topic, Body: fmt.Append(nil, number)})
		if err == nil {
			fmt.Println("sent", number)
			number++
		} else {
			fmt.Println("failed", number, err)
		}
	}
}
