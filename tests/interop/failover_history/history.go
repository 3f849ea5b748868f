// The history of Clients.java has one event a line. Times are in nanoseconds. A queue and an offset
// are -1 where the client was not told them.
//
//	group  TOPIC GROUP ordered|unordered
//	send   TOPIC VALUE ok|unknown|rollback EARLIEST END QUEUE OFFSET
//	got    TOPIC VALUE GROUP TIME QUEUE OFFSET
//	stored TOPIC VALUE QUEUE OFFSET
//
// Each value is sent once. EARLIEST is the start of the send plus its delay. The "stored" lines are
// the queues as the last leader has them.
package main

import (
	"bufio"
	"fmt"
	"io"
	"strings"
)

type queueID struct {
	topic string
	id    int
}

type position struct {
	queue  queueID
	offset int
}

type group struct {
	topic, name string
	ordered     bool
}

type send struct {
	position
	outcome       string
	earliest, end int64
}

type delivery struct {
	position
	value, group string
	time         int64
}

type history struct {
	groups     []group
	sends      map[string]send // by value
	deliveries []delivery
	stored     map[queueID][]string
}

func (h *history) addEvent(kind, rest string) (err error) {
	var at position
	var value string
	switch kind {
	case "group":
		var g group
		_, err = fmt.Sscan(rest, &g.topic, &g.name, &value)
		g.ordered = value == "ordered"
		h.groups = append(h.groups, g)
	case "send":
		var s send
		_, err = fmt.Sscan(rest, &s.queue.topic, &value, &s.outcome, &s.earliest, &s.end,
			&s.queue.id, &s.offset)
		h.sends[value] = s
	case "got":
		var d delivery
		_, err = fmt.Sscan(rest, &d.queue.topic, &d.value, &d.group, &d.time, &d.queue.id,
			&d.offset)
		h.deliveries = append(h.deliveries, d)
	case "stored":
		_, err = fmt.Sscan(rest, &at.queue.topic, &value, &at.queue.id, &at.offset)
		if err == nil && at.offset != len(h.stored[at.queue]) {
			err = fmt.Errorf("the queue has a gap")
		}
		h.stored[at.queue] = append(h.stored[at.queue], value)
	default:
		err = fmt.Errorf("unknown event")
	}
	return err
}

func readHistory(input io.Reader) (*history, error) {
	h := &history{sends: map[string]send{}, stored: map[queueID][]string{}}
	lines := bufio.NewScanner(input)
	for lines.Scan() {
		kind, rest, _ := strings.Cut(lines.Text(), " ")
		if err := h.addEvent(kind, rest); err != nil {
			return nil, fmt.Errorf("%q: %w", lines.Text(), err)
		}
	}
	return h, lines.Err()
}
