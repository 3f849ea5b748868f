// Sends and consumes with the official Go remoting client, for the console's browser tests.
// tests/console/harness/clients.mjs describes the requests and the replies.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

type request struct {
	ID                                    int
	Retries                               int32
	Op, Topic, Tag, Group, Instance, Tags string
	Body                                  []byte
	Keys                                  []string
	Properties                            map[string]string
}

type member struct {
	rocketmq.PushConsumer
	lock     sync.Mutex
	consumed []string
}

// The members by instance name.
var members sync.Map

var user = primitive.Credentials{AccessKey: os.Getenv("SKYLARK_ACCESS_KEY"),
	SecretKey: os.Getenv("SKYLARK_SECRET_KEY")}

var sharedProducer = sync.OnceValues(func() (rocketmq.Producer, error) {
	p, err := rocketmq.NewProducer(producer.WithNameServer(os.Args[1:2]),
		producer.WithGroupName("shop"), producer.WithInstanceName("shop"),
		producer.WithCredentials(user), producer.WithSendMsgTimeout(time.Minute))
	if err != nil {
		return nil, err
	}
	return p, p.Start()
})

func (r *request) send() (any, error) {
	p, err := sharedProducer()
	if err != nil {
		return nil, err
	}
	m := primitive.NewMessage(r.Topic, r.Body).WithTag(r.Tag).WithKeys(r.Keys)
	for name, value := range r.Properties {
		m.WithProperty(name, value)
	}
	result, err := p.SendSync(context.Background(), m)
	if err != nil {
		return nil, err
	}
	return result.MsgID, nil
}

func (m *member) consume(ctx context.Context,
	batch ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	if bytes.Contains(batch[0].Body, []byte("stall")) {
		select {}
	}
	if bytes.Contains(batch[0].Body, []byte("poison")) {
		state, _ := primitive.GetConcurrentlyCtx(ctx)
		state.DelayLevelWhenNextConsume = 1
		return consumer.ConsumeRetryLater, nil
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	m.consumed = append(m.consumed, batch[0].MsgId)
	return consumer.ConsumeSuccess, nil
}

func (r *request) join() (any, error) {
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer(os.Args[1:2]),
		consumer.WithGroupName(r.Group), consumer.WithInstance(r.Instance),
		consumer.WithCredentials(user), consumer.WithMaxReconsumeTimes(r.Retries),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	if err != nil {
		return nil, err
	}
	m := &member{PushConsumer: c, consumed: []string{}}
	selector := consumer.MessageSelector{Type: consumer.TAG, Expression: r.Tags}
	if err := c.Subscribe(r.Topic, selector, m.consume); err != nil {
		return nil, err
	}
	members.Store(r.Instance, m)
	return nil, c.Start()
}

func (r *request) run() (any, error) {
	switch r.Op {
	case "send":
		return r.send()
	case "join":
		return r.join()
	}
	found, _ := members.Load(r.Instance)
	m := found.(*member)
	if r.Op == "leave" {
		return nil, m.Shutdown()
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	return slices.Clone(m.consumed), nil
}

func (r *request) answer() {
	result, err := r.run()
	reply := map[string]any{"id": r.ID, "result": result}
	if err != nil {
		reply["error"] = err.Error()
	}
	line, _ := json.Marshal(reply)
	fmt.Printf("reply %s\n", line)
}

func main() {
	rlog.SetLogLevel("fatal")
	for input := json.NewDecoder(os.Stdin); ; {
		r := new(request)
		if input.Decode(r) != nil {
			return
		}
		go r.answer()
	}
}
