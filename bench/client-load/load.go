// The load of bench/clients with the official Go client; see load.c. Built in the module of examples/go.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"syscall"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

const halfWindow = 256

var warm, count int64
var done, cpuBefore atomic.Int64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func cpu() int64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

func countOne() int64 {
	n := done.Add(1)
	if n == warm {
		cpuBefore.Store(cpu())
	} else if n == warm+count {
		fmt.Println(float64(cpu()-cpuBefore.Load()) / 1e9)
		os.Exit(0)
	}
	return n
}

func sendAll(servers []string, topic string) {
	body, room := make([]byte, 1024), make(chan bool, 2)
	p, err := rocketmq.NewProducer(producer.WithNameServer(servers), producer.WithGroupName("load"))
	check(err)
	check(p.Start())
	sent := func(_ context.Context, _ *primitive.SendResult, err error) {
		check(err)
		if countOne()%halfWindow == 0 {
			<-room
		}
	}
	for i := int64(0); i < warm+count; i++ {
		if i%halfWindow == 0 {
			room <- true
		}
		check(p.SendAsync(context.Background(), sent, primitive.NewMessage(topic, body)))
	}
}

func consumeAll(servers []string, topic string) {
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(servers), consumer.WithGroupName(fmt.Sprint("load", os.Getpid())),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	check(err)
	check(c.Subscribe(topic, consumer.MessageSelector{}, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for range messages {
			countOne()
		}
		return consumer.ConsumeSuccess, nil
	}))
	check(c.Start())
}

func main() {
	rlog.SetLogLevel("error")
	_, err := fmt.Sscan(os.Args[4]+" "+os.Args[5], &warm, &count)
	check(err)
	if os.Args[1] == "send" {
		sendAll(os.Args[2:3], os.Args[3])
	} else {
		consumeAll(os.Args[2:3], os.Args[3])
	}
	select {}
}
