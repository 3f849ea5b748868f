// A client of bench/recovery; bench/pauses/clients.py describes its output: roundtrip NAMESRV TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func receive(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	for _, message := range messages {
		fmt.Println("got", string(message.Body))
	}
	return consumer.ConsumeSuccess, nil
}

func main() {
	rlog.SetLogLevel("warn")
	names, topic := strings.Split(os.Args[1], ";"), os.Args[2]
	user := primitive.Credentials{AccessKey: os.Getenv("ACCESS_KEY"), SecretKey: os.Getenv("SECRET_KEY")}
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(names), consumer.WithGroupName(topic),
		consumer.WithCredentials(user), consumer.WithTls(!user.IsEmpty()))
	must(err)
	must(c.Subscribe(topic, consumer.MessageSelector{}, receive))
	must(c.Start())
	p, err := rocketmq.NewProducer(producer.WithNameServer(names),
		producer.WithCredentials(user), producer.WithTls(!user.IsEmpty()))
	must(err)
	must(p.Start())
	for number := 0; ; time.Sleep(100 * time.Millisecond) {
		fmt.Println("try", number)
		message := primitive.NewMessage(topic, []byte(fmt.Sprint(number)))
		result, err := p.SendSync(context.Background(), message)
		if err == nil && result.Status == primitive.SendOK {
			fmt.Println("sent", number)
			number++
		} else {
			fmt.Println("failed", number, err)
		}
	}
}
