package main

import (
	"strconv"
)

// A queue is a stream under its own key, with one consumer group.
type redisClient struct {
	connection
	body    string
	request []byte
}

const redisGroup = "readers"

func dialRedis() client {
	return &redisClient{connection: dial(), body: string(messageBody())}
}

func (q queue) key() string {
	return q.topic + ":" + strconv.Itoa(q.id)
}

func (r *redisClient) command(words ...string) {
	request := strconv.AppendInt(append(r.request[:0], '*'), int64(len(words)), 10)
	for _, word := range words {
		request = strconv.AppendInt(append(request, "\r\n$"...), int64(len(word)), 10)
		request = append(append(request, "\r\n"...), word...)
	}
	r.request = append(request, "\r\n"...)
	r.out.Write(r.request)
}

// countBodies reads one reply, and returns how many strings of a body's size it holds.
func (r *redisClient) countBodies() int {
	line := r.line()
	kind := line[0]
	if kind == '+' {
		return 0
	}
	length, err := strconv.Atoi(string(line[1:]))
	if kind != '$' && kind != '*' || err != nil || length < 0 {
		fail("from Redis: %s", line)
	}
	bodies := 0
	if kind == '*' {
		for range length {
			bodies += r.countBodies()
		}
		return bodies
	}
	_, err = r.in.Discard(length + 2)
	check(err)
	if length == *size {
		return 1
	}
	return 0
}

func (r *redisClient) createTopics() {
	for _, q := range allQueues() {
		r.command("XGROUP", "CREATE", q.key(), redisGroup, "0", "MKSTREAM")
		r.countBodies()
	}
}

func (r *redisClient) send(q queue) {
	r.command("XADD", q.key(), "*", "body", r.body)
}

func (r *redisClient) awaitAck() {
	r.countBodies()
}

func (r *redisClient) rewind(q queue) {
	r.command("XGROUP", "SETID", q.key(), redisGroup, "0")
	r.countBodies()
}

func (r *redisClient) read(q queue, _, n int) int {
	r.command("XREADGROUP", "GROUP", redisGroup, "peerload", "COUNT", strconv.Itoa(n), "NOACK",
		"STREAMS", q.key(), ">")
	return r.countBodies()
}
