// A producer of tests/interop/lost_replies, which describes its output: numbered NAMESRV TOPIC...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func send(p rocketmq.Producer, topic string) {
	for number := 0; ; number++ {
		body := fmt.Sprint("go:", number)
		message := primitive.NewMessage(topic, []byte(body)).WithTag("t").WithKeys([]string{body})
		result, err := p.SendSync(context.Background(), message)
		if err == nil && result.Status == primitive.SendOK {
			fmt.Println("ok", topic, body)
		}
		time.Sleep(40 * time.Millisecond)
	}
}

func main() {
	rlog.SetLogLevel("fatal")
	p, err := rocketmq.NewProducer(producer.WithNameServer(os.Args[1:2]), producer.WithSendMsgTimeout(time.Second))
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		log.Fatal(err)
	}
	for _, topic := range os.Args[2:] {
		go send(p, topic)
	}
	select {}
}
