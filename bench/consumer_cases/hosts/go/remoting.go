// The consumers of the Go remoting client.
package main

import (
	"context"
	"os"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

func init() {
	rlog.SetLogLevel("error")
}

func startRemoting(m *member) error {
	// Consumers of one group need different instance names in a process.
	c, err := consumer.NewPushConsumer(consumer.WithGroupName(m.group), consumer.WithInstance(m.id),
		consumer.WithNameServer([]string{os.Args[1]}))
	if err != nil {
		return err
	}
	listener := func(_ context.Context, batch ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, message := range batch {
			m.consume(message.Body)
		}
		return consumer.ConsumeSuccess, nil
	}
	for _, topic := range m.topics {
		selector := consumer.MessageSelector{Type: consumer.TAG, Expression: m.tags}
		if err := c.Subscribe(topic, selector, listener); err != nil {
			return err
		}
	}
	running.Store(m.id, c.Shutdown)
	return c.Start()
}
