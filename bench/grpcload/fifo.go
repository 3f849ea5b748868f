package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const fifoTimeout = 50 * time.Second

// A messageGroup has one synchronous sender. A body starts with its position in the group, and
// ends with its send time in µs.
type messageGroup struct {
	name      string
	delivered atomic.Uint64
}

type fifoRun struct {
	groups                map[string]*messageGroup
	filler                []byte
	sent, acked, receives atomic.Int64
	due                   chan time.Time
	lock                  sync.Mutex
	toReply, toDelivery   []time.Duration
}

func (f *fifoRun) note(latencies *[]time.Duration, since time.Time) {
	f.lock.Lock()
	defer f.lock.Unlock()
	*latencies = append(*latencies, time.Since(since))
}

// nextStart returns the intended time of the next send, or false after the last one.
func (f *fifoRun) nextStart(end time.Time) (time.Time, bool) {
	if *rate > 0 {
		start, ok := <-f.due
		return start, ok
	}
	return time.Now(), time.Now().Before(end)
}

func (f *fifoRun) body(position uint64) []byte {
	return append(binary.BigEndian.AppendUint64(nil, position), f.filler...)
}

func (f *fifoRun) produce(c v2.MessagingServiceClient, g *messageGroup, end time.Time) {
	for position := uint64(0); ; position++ {
		start, ok := f.nextStart(end)
		if !ok {
			return
		}
		m := message(binary.BigEndian.AppendUint64(f.body(position), uint64(start.UnixMicro())))
		m.SystemProperties.MessageType = v2.MessageType_FIFO
		m.SystemProperties.MessageGroup = &g.name
		ctx, cancel := callCtx(context.Background(), fifoTimeout)
		r, err := c.SendMessage(ctx, &v2.SendMessageRequest{Messages: []*v2.Message{m}})
		cancel()
		if err != nil || r.Status.Code != v2.Code_OK {
			die("send: %v %v", err, r)
		}
		f.note(&f.toReply, start)
		f.sent.Add(1)
	}
}

// consume acknowledges each message before it takes the next, as the official FIFO consumers do.
func (f *fifoRun) consume(c v2.MessagingServiceClient, q *v2.MessageQueue) {
	for {
		messages, _ := receive(c, q, 5*time.Second, *batch)
		f.receives.Add(1)
		for _, m := range messages {
			g := f.groups[m.SystemProperties.GetMessageGroup()]
			if g == nil || len(m.Body) != *size || !bytes.HasPrefix(m.Body, f.body(g.delivered.Add(1)-1)) {
				die("a message is out of order, repeated or corrupt: %v", m.SystemProperties)
			}
			f.note(&f.toDelivery, time.UnixMicro(int64(binary.BigEndian.Uint64(m.Body[*size-8:]))))
			if ack(c, []*v2.Message{m}) > 0 {
				die("an acknowledgement was refused: %v", m.SystemProperties)
			}
			f.acked.Add(1)
		}
	}
}

// runFifo needs an empty FIFO topic and an ordered group.
func runFifo() {
	f := fifoRun{groups: map[string]*messageGroup{}, filler: bytes.Repeat([]byte("x"), *size-16)}
	for i := range *conns * *window {
		name := strconv.Itoa(i)
		f.groups[name] = &messageGroup{name: name}
	}
	// The process has one client id, whose settings must be the consumer's.
	clients := dial(false)
	for _, q := range route(clients[0]) {
		go f.consume(clients[0], q)
	}
	before := take()
	duration := time.Duration(*seconds * 1e9)
	time.AfterFunc(duration+fifoTimeout, func() {
		die("timeout: %d of %d messages were acknowledged", f.acked.Load(), f.sent.Load())
	})
	if *rate > 0 {
		f.due = make(chan time.Time, 1<<16)
		go schedule(f.due, before.t.Add(duration))
	}
	var producing sync.WaitGroup
	for i := range len(f.groups) {
		producing.Add(1)
		go func() {
			f.produce(clients[i%len(clients)], f.groups[strconv.Itoa(i)], before.t.Add(duration))
			producing.Done()
		}()
	}
	producing.Wait()
	for f.acked.Load() < f.sent.Load() {
		time.Sleep(time.Millisecond)
	}
	r := result{"mode": "fifo", "deliveries": f.acked.Load(), "pulls": f.receives.Load()}
	r.lat("ack", f.toReply)
	r.lat("e2e", f.toDelivery)
	r.usage(before, take(), f.sent.Load())
	r.print(false)
}
