// typeload sends and consumes one type of message over the remoting protocol, and verifies every
// delivery. It prints its counts as JSON, or ends with status 2 and the first fault.
//
//	typeload plain|transaction|timer|retry|sql|groups --addr HOST:PORT [flags]
package main

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"time"
)

var (
	addr    = flag.String("addr", "", "the broker")
	topic   = flag.String("topic", "typeload", "an existing topic that has no other producer")
	queues  = flag.Int("queues", 8, "queues of the topic")
	conns   = flag.Int("conns", 4, "connections of producers")
	window  = flag.Int("window", 16, "sends in flight on each connection")
	size    = flag.Int("size", 1024, "bytes of a body, at least 16")
	seconds = flag.Float64("seconds", 3, "how long to send")
	rate    = flag.Float64("rate", 0, "messages a second, with --window 1; also prints latencies")
	timeout = flag.Duration("timeout", time.Minute, "how long the rest of the run may take")
)

// delay is that of a timer, and of a retry on the first delay level.
const delay = time.Second

// A load says how messages are sent and consumed.
type load struct {
	groups      int
	transaction bool // Each message is committed, except one in 100, which is rolled back.
	timer       bool
	retry       bool // Each message is sent back once.
	sql         bool // The group's expression matches one message in 100.
}

var loads = map[string]load{
	"plain":       {groups: 1},
	"transaction": {groups: 1, transaction: true},
	"timer":       {groups: 1, timer: true},
	"retry":       {groups: 1, retry: true},
	"sql":         {groups: 1, sql: true},
	"groups":      {groups: 100},
}

// attempts returns how often each group must get a message.
func (l load) attempts(number int64) int {
	switch {
	case l.transaction && number%100 == 0, l.sql && number%100 != 0:
		return 0
	case l.retry:
		return 2
	}
	return 1
}

func die(format string, values ...any) {
	fmt.Fprintf(os.Stderr, "typeload: "+format+"\n", values...)
	os.Exit(2)
}

func check(err error) {
	if err != nil {
		die("%v", err)
	}
}

func run(l *ledger) {
	var consumers []*consumer
	for group := range l.groups {
		consumers = append(consumers, newConsumer(l, group))
	}
	var producing, consuming sync.WaitGroup
	for _, c := range consumers {
		consuming.Add(1)
		go func() { c.run(); consuming.Done() }()
	}
	end := time.Now().Add(time.Duration(*seconds * 1e9))
	due := make(chan time.Time, 1<<16)
	if *rate > 0 {
		go schedule(due, end)
	}
	for range *conns {
		producing.Add(1)
		go func() { produce(l, due, end); producing.Done() }()
	}
	producing.Wait()
	for l.missing() > 0 {
		time.Sleep(time.Millisecond)
	}
	for _, c := range consumers {
		c.conn.interrupt()
	}
	consuming.Wait()
}

func main() {
	flag.CommandLine.Parse(os.Args[min(2, len(os.Args)):])
	if *addr == "" || *size < stampBytes || (*rate > 0 && *window != 1) || loads[os.Args[1]].groups == 0 {
		die("usage: typeload plain|transaction|timer|retry|sql|groups --addr HOST:PORT [flags]")
	}
	l := newLedger(loads[os.Args[1]])
	time.AfterFunc(time.Duration(*seconds*1e9)+*timeout, func() {
		die("timeout: %d of %d deliveries are missing", l.missing(), l.expected.Load())
	})
	run(l)
	fmt.Printf(`{"msgs":%d,"deliveries":%d,"pulls":%d,"busy":%d%s%s}`+"\n",
		l.sent.Load(), l.delivered.Load(), l.pulls.Load(), l.busy.Load(),
		l.toReply.members("ack"), l.toDelivery.members("e2e"))
}
