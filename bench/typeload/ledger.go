package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"
)

// A body starts with the message's number and its send time in µs.
const stampBytes = 16

// A ledger numbers the messages and verifies their deliveries.
type ledger struct {
	load
	startMs int64
	filler  []byte
	// Deliveries by group and message number. Only a group's consumer touches its row.
	seen                                   [][]uint8
	sent, expected, delivered, pulls, busy atomic.Int64
	toReply, toDelivery                    latencies
}

func newLedger(l load) *ledger {
	filler := bytes.Repeat([]byte("abcdefgh"), *size/8)[:*size-stampBytes]
	seen := make([][]uint8, l.groups)
	return &ledger{load: l, startMs: time.Now().UnixMilli(), filler: filler, seen: seen}
}

func (l *ledger) missing() int64 { return l.expected.Load() - l.delivered.Load() }

func (l *ledger) nextNumber() int64 {
	number := l.sent.Add(1) - 1
	l.expected.Add(int64(l.groups * l.attempts(number)))
	return number
}

func (l *ledger) uniqueKey(number int64) string {
	return fmt.Sprintf("%016X%016X", l.startMs, number)
}

func (l *ledger) appendBody(body []byte, number int64, sent time.Time) []byte {
	body = binary.BigEndian.AppendUint64(body, uint64(number))
	return append(binary.BigEndian.AppendUint64(body, uint64(sent.UnixMicro())), l.filler...)
}

// deliver counts a delivery and returns the message's number. The message must be intact, wanted,
// due, and new to the group.
func (l *ledger) deliver(group int, r record) (int64, error) {
	if len(r.body) != *size || !bytes.Equal(r.body[stampBytes:], l.filler) {
		return 0, fmt.Errorf("the body at log offset %d is corrupt", r.logOffset)
	}
	number, sent := int64At(r.body, 0), time.UnixMicro(int64At(r.body, 8))
	if number < 0 || number >= l.sent.Load() || sent.UnixMilli() < l.startMs {
		return 0, fmt.Errorf("message %d was not sent in this run", number)
	}
	for int64(len(l.seen[group])) <= number {
		l.seen[group] = append(l.seen[group], 0)
	}
	seen := int(l.seen[group][number])
	if seen >= l.attempts(number) || seen != r.reconsumeTimes {
		return 0, fmt.Errorf("message %d: delivery %d of %d has reconsumeTimes %d",
			number, seen+1, l.attempts(number), r.reconsumeTimes)
	}
	if (l.timer || seen > 0) && time.Since(sent.Truncate(time.Millisecond)) < delay {
		return 0, fmt.Errorf("message %d came before it was due", number)
	}
	if *rate > 0 {
		l.toDelivery.add(sent)
	}
	l.seen[group][number]++
	l.delivered.Add(1)
	return number, nil
}
