package main

import (
	"bytes"
	"fmt"
	"strconv"
	"sync/atomic"
)

// A topic is a JetStream stream, and a queue one of its subjects with a durable pull consumer.
type natsClient struct {
	connection
	inbox         string
	body, payload []byte
}

var natsInboxes atomic.Int64

func dialNats() client {
	n := &natsClient{connection: dial(), body: messageBody()}
	n.inbox = fmt.Sprintf("_INBOX.%d", natsInboxes.Add(1))
	n.out.WriteString(`CONNECT {"verbose":false,"headers":true,"no_responders":true}` + "\r\n")
	n.out.WriteString("SUB " + n.inbox + " 1\r\n")
	return n
}

func (q queue) subject() string {
	return q.topic + "." + strconv.Itoa(q.id)
}

func (n *natsClient) publish(subject string, payload []byte) {
	n.out.WriteString("PUB " + subject + " " + n.inbox + " " + strconv.Itoa(len(payload)) + "\r\n")
	n.out.Write(payload)
	n.out.WriteString("\r\n")
}

// receive returns the next message. Its payload is valid until the next call.
func (n *natsClient) receive() (subject string, payload []byte) {
	for {
		line := n.line()
		switch verb, rest, _ := bytes.Cut(line, []byte(" ")); string(verb) {
		case "INFO":
		case "PING":
			n.out.WriteString("PONG\r\n")
		case "MSG", "HMSG":
			isStatus := verb[0] == 'H'
			name, _, _ := bytes.Cut(rest, []byte(" "))
			subject = string(name)
			length, err := strconv.Atoi(string(rest[bytes.LastIndexByte(rest, ' ')+1:]))
			check(err)
			payload = n.take(&n.payload, length+2)[:length]
			if isStatus {
				fail("status from NATS: %q", payload)
			}
			return subject, payload
		default:
			fail("from NATS: %s", line)
		}
	}
}

func (n *natsClient) call(operation, format string, arguments ...any) {
	n.publish("$JS.API."+operation, fmt.Appendf(nil, format, arguments...))
	if _, answer := n.receive(); bytes.Contains(answer, []byte(`"error"`)) {
		fail("%s: %s", operation, answer)
	}
}

func (n *natsClient) createTopics() {
	for i := range *topics {
		name := topicName(i)
		n.call("STREAM.CREATE."+name, `{"name":%q,"subjects":[%q],"storage":"file"}`,
			name, name+".*")
	}
}

func (n *natsClient) send(q queue) {
	n.publish(q.subject(), n.body)
}

func (n *natsClient) awaitAck() {
	_, answer := n.receive()
	if !bytes.Contains(answer, []byte(`"seq"`)) || bytes.Contains(answer, []byte(`"error"`)) {
		fail("publish: %s", answer)
	}
}

// The consumer's name is the queue's number, so the subject also names stream and consumer.
func (n *natsClient) rewind(q queue) {
	n.call("CONSUMER.CREATE."+q.subject(),
		`{"stream_name":%q,"config":{"durable_name":"%d","filter_subject":%q,"ack_policy":"none"}}`,
		q.topic, q.id, q.subject())
	n.call("CONSUMER.RESET."+q.subject(), `{"seq":1}`)
}

func (n *natsClient) read(q queue, _, count int) int {
	wanted := q.subject()
	n.publish("$JS.API.CONSUMER.MSG.NEXT."+wanted, fmt.Appendf(nil, `{"batch":%d}`, count))
	for range count {
		if subject, payload := n.receive(); subject != wanted || len(payload) != *size {
			fail("%d bytes of subject %s in queue %s", len(payload), subject, wanted)
		}
	}
	return count
}
