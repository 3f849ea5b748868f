// The consumers of the Go gRPC SDK.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	mq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const awaitDuration, invisibleDuration = 20 * time.Second, 30 * time.Second

func init() {
	mq.EnableSsl = false
}

func (m *member) config() *mq.Config {
	return &mq.Config{Endpoint: os.Args[2], ConsumerGroup: m.group,
		Credentials: &credentials.SessionCredentials{}}
}

func (m *member) filters() map[string]*mq.FilterExpression {
	filters := map[string]*mq.FilterExpression{}
	for _, topic := range m.topics {
		filters[topic] = mq.NewFilterExpression(m.tags)
	}
	return filters
}

func startPush(m *member) error {
	listener := func(view *mq.MessageView) mq.ConsumerResult {
		m.consume(view.GetBody())
		return mq.SUCCESS
	}
	c, err := mq.NewPushConsumer(m.config(), mq.WithPushSubscriptionExpressions(m.filters()),
		mq.WithPushMessageListener(&mq.FuncMessageListener{Consume: listener}))
	if err != nil {
		return err
	}
	running.Store(m.id, c.GracefulStop)
	return c.Start()
}

func receiveForever(m *member, c mq.SimpleConsumer) {
	for {
		// An empty answer is an error, too.
		views, _ := c.Receive(context.Background(), 16, invisibleDuration)
		for _, view := range views {
			m.consume(view.GetBody())
			if err := c.Ack(context.Background(), view); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		}
	}
}

func startSimple(m *member) error {
	c, err := mq.NewSimpleConsumer(m.config(), mq.WithSimpleAwaitDuration(awaitDuration),
		mq.WithSimpleSubscriptionExpressions(m.filters()))
	if err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	go receiveForever(m, c)
	return nil
}
