// Sends and receives with the official Go gRPC SDK, for the console's browser tests.
// tests/console/harness/clients.mjs describes the requests and the replies.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	mq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const timeout = 60 * time.Second

type request struct {
	ID, Count, DelayMs                  int
	Op, Topic, Tag, Group, MessageGroup string
	Transaction, SQL                    string
	Body                                []byte
	Keys                                []string
	Properties                          map[string]string
}

// Functions that start a client once and return it, by topic or by group and topic.
var producers, consumers sync.Map

func config(group string) *mq.Config {
	user := &credentials.SessionCredentials{AccessKey: os.Getenv("SKYLARK_ACCESS_KEY"),
		AccessSecret: os.Getenv("SKYLARK_SECRET_KEY")}
	return &mq.Config{Endpoint: os.Args[1], ConsumerGroup: group, Credentials: user}
}

func once[T any](clients *sync.Map, key string, start func() (T, error)) (T, error) {
	get, _ := clients.LoadOrStore(key, sync.OnceValues(start))
	return get.(func() (T, error))()
}

func startProducer(topic string) (mq.Producer, error) {
	undecided := func(*mq.MessageView) mq.TransactionResolution { return mq.UNKNOWN }
	p, err := mq.NewProducer(config(""), mq.WithTopics(topic),
		mq.WithTransactionChecker(&mq.TransactionChecker{Check: undecided}))
	if err != nil {
		return nil, err
	}
	p.SetRequestTimeout(timeout)
	return p, p.Start()
}

func (r *request) message() *mq.Message {
	m := &mq.Message{Topic: r.Topic, Body: r.Body}
	m.SetKeys(r.Keys...)
	if r.Tag != "" {
		m.SetTag(r.Tag)
	}
	if r.MessageGroup != "" {
		m.SetMessageGroup(r.MessageGroup)
	}
	if r.DelayMs > 0 {
		m.SetDelayTimestamp(time.Now().Add(time.Duration(r.DelayMs) * time.Millisecond))
	}
	for name, value := range r.Properties {
		m.AddProperty(name, value)
	}
	return m
}

func (r *request) send() (any, error) {
	p, err := once(&producers, r.Topic, func() (mq.Producer, error) { return startProducer(r.Topic) })
	if err != nil {
		return nil, err
	}
	var receipts []*mq.SendReceipt
	transaction := p.BeginTransaction()
	if r.Transaction == "" {
		receipts, err = p.Send(context.Background(), r.message())
	} else {
		receipts, err = p.SendWithTransaction(context.Background(), r.message(), transaction)
	}
	if err != nil {
		return nil, err
	}
	switch r.Transaction {
	case "commit":
		err = transaction.Commit()
	case "rollback":
		err = transaction.RollBack()
	}
	return receipts[0].MessageID, err
}

func (r *request) startConsumer() (mq.SimpleConsumer, error) {
	filter := mq.SUB_ALL
	if r.SQL != "" {
		filter = mq.NewFilterExpressionWithType(r.SQL, mq.SQL92)
	}
	c, err := mq.NewSimpleConsumer(config(r.Group), mq.WithSimpleAwaitDuration(timeout/3),
		mq.WithSimpleSubscriptionExpressions(map[string]*mq.FilterExpression{r.Topic: filter}))
	if err != nil {
		return nil, err
	}
	c.SetRequestTimeout(timeout)
	return c, c.Start()
}

// receive acknowledges exactly Count messages. The consumer then stays connected.
func (r *request) receive() (any, error) {
	c, err := once(&consumers, r.Group+" "+r.Topic, r.startConsumer)
	if err != nil {
		return nil, err
	}
	ids := []string{}
	for len(ids) < r.Count {
		views, err := c.Receive(context.Background(), int32(min(r.Count-len(ids), 32)), timeout)
		if err != nil {
			return nil, err
		}
		for _, view := range views {
			if err := c.Ack(context.Background(), view); err != nil {
				return nil, err
			}
			ids = append(ids, view.GetMessageId())
		}
	}
	return ids, nil
}

func (r *request) answer() {
	result, err := map[string]func() (any, error){"send": r.send, "receive": r.receive}[r.Op]()
	reply := map[string]any{"id": r.ID, "result": result}
	if err != nil {
		reply["error"] = err.Error()
	}
	line, _ := json.Marshal(reply)
	fmt.Printf("reply %s\n", line)
}

func main() {
	mq.EnableSsl = false
	os.Setenv("rocketmq.client.logLevel", "error")
	mq.ResetLogger()
	for input := json.NewDecoder(os.Stdin); ; {
		r := new(request)
		if input.Decode(r) != nil {
			return
		}
		go r.answer()
	}
}
