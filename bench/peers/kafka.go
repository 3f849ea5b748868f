package main

import (
	"encoding/binary"
	"hash/crc32"
	"time"
)

// The requests have the lowest versions that Kafka 4 accepts. A queue is a partition.
const (
	produceKey, produceVersion           = 0, 3
	fetchKey, fetchVersion               = 1, 4
	createTopicsKey, createTopicsVersion = 19, 2
	kafkaTimeoutMs                       = 600_000
)

type kafkaClient struct {
	connection
	request        encoder
	answer         []byte
	sent, answered int
	records        []byte
	singleBytes    int // The stored size of a message that was sent alone.
}

type encoder []byte

func (e *encoder) number(bytes, value int) {
	for shift := 8 * (bytes - 1); shift >= 0; shift -= 8 {
		*e = append(*e, byte(value>>shift))
	}
}

func (e *encoder) text(value string) {
	e.number(2, len(value))
	*e = append(*e, value...)
}

// partition starts a list of one topic with one partition.
func (e *encoder) partition(q queue) {
	e.number(4, 1)
	e.text(q.topic)
	e.number(4, 1)
	e.number(4, q.id)
}

type decoder []byte

func (d *decoder) bytes(n int) []byte {
	if n < 0 || n > len(*d) {
		fail("truncated answer from Kafka")
	}
	taken := (*d)[:n]
	*d = (*d)[n:]
	return taken
}

func (d *decoder) number(bytes int) int {
	taken := d.bytes(bytes)
	value := int(int8(taken[0]))
	for _, b := range taken[1:] {
		value = value<<8 | int(b)
	}
	return value
}

func (d *decoder) text() string {
	return string(d.bytes(max(0, d.number(2))))
}

// partition reads a list of one topic with one partition, up to its error code.
func (d *decoder) partition() (q queue, errorCode int) {
	d.number(4)
	q.topic = d.text()
	d.number(4)
	q.id = d.number(4)
	return q, d.number(2)
}

// recordBatch encodes n messages without compression, keys, headers or a producer id.
func recordBatch(n int) []byte {
	var checked encoder
	now := int(time.Now().UnixMilli())
	checked.number(2, 0)   // attributes
	checked.number(4, n-1) // last offset delta
	checked.number(8, now) // first timestamp
	checked.number(8, now) // greatest timestamp
	checked.number(8, -1)  // producer id
	checked.number(2, -1)  // producer epoch
	checked.number(4, -1)  // first sequence
	checked.number(4, n)
	for i := range n {
		record := []byte{0, 0} // attributes, timestamp delta
		for _, value := range []int{i, -1, *size} {
			record = binary.AppendVarint(record, int64(value)) // offset delta, key and body length
		}
		record = append(append(record, messageBody()...), 0)
		checked = append(binary.AppendVarint(checked, int64(len(record))), record...)
	}
	var whole encoder
	whole.number(8, 0) // first offset
	whole.number(4, 9+len(checked))
	whole.number(4, -1) // leader epoch
	whole.number(1, 2)  // format
	whole.number(4, int(crc32.Checksum(checked, crc32.MakeTable(crc32.Castagnoli))))
	return append(whole, checked...)
}

func dialKafka() client {
	return &kafkaClient{
		connection: dial(), records: recordBatch(*batch), singleBytes: len(recordBatch(1)),
	}
}

func (k *kafkaClient) begin(key, version int) *encoder {
	k.sent++
	k.request = k.request[:0]
	k.request.number(4, 0) // finish sets this length.
	k.request.number(2, key)
	k.request.number(2, version)
	k.request.number(4, k.sent)
	k.request.text("peerload")
	return &k.request
}

func (k *kafkaClient) finish(tail []byte) {
	binary.BigEndian.PutUint32(k.request, uint32(len(k.request)-4+len(tail)))
	k.out.Write(k.request)
	k.out.Write(tail)
}

func (k *kafkaClient) receive() decoder {
	length := binary.BigEndian.Uint32(k.take(&k.answer, 4))
	answer := decoder(k.take(&k.answer, int(length)))
	k.answered++
	if id := answer.number(4); id != k.answered {
		fail("answer to request %d, not to %d", id, k.answered)
	}
	return answer
}

func (k *kafkaClient) createTopics() {
	const topicsPerRequest = 100 // Kafka limits the partitions that one request creates.
	for first := 0; first < *topics; first += topicsPerRequest {
		n := min(topicsPerRequest, *topics-first)
		e := k.begin(createTopicsKey, createTopicsVersion)
		e.number(4, n)
		for i := range n {
			e.text(topicName(first + i))
			e.number(4, *perTopic)
			e.number(2, 1) // replicas
			e.number(4, 0) // assignments
			e.number(4, 0) // settings
		}
		e.number(4, kafkaTimeoutMs)
		e.number(1, 0) // validate only
		k.finish(nil)
		answer := k.receive()
		answer.number(4) // throttle time
		for range answer.number(4) {
			if name, code, text := answer.text(), answer.number(2), answer.text(); code != 0 {
				fail("creating %s: error %d, %s", name, code, text)
			}
		}
	}
	for _, q := range allQueues() {
		for !k.isLeader(q) {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func (k *kafkaClient) isLeader(q queue) bool {
	const unknownPartition, noLeader, notLeader = 3, 5, 6
	code, _ := k.fetch(q, 0, 1)
	if code != 0 && code != unknownPartition && code != noLeader && code != notLeader {
		fail("fetch from %v: error %d", q, code)
	}
	return code == 0
}

func (k *kafkaClient) send(q queue) {
	e := k.begin(produceKey, produceVersion)
	e.number(2, -1) // transactional id
	e.number(2, 1)  // acks
	e.number(4, kafkaTimeoutMs)
	e.partition(q)
	e.number(4, len(k.records))
	k.finish(k.records)
}

func (k *kafkaClient) awaitAck() {
	answer := k.receive()
	if q, code := answer.partition(); code != 0 || answer.number(8) < 0 {
		fail("produce to %v: error %d", q, code)
	}
}

// rewind has nothing to do, because each fetch names its offset.
func (k *kafkaClient) rewind(queue) {}

// fetch asks for the bytes of n messages that were sent singly, since Kafka has no limit by count.
func (k *kafkaClient) fetch(q queue, offset, n int) (errorCode int, batches decoder) {
	e := k.begin(fetchKey, fetchVersion)
	e.number(4, -1) // replica id
	e.number(4, 0)  // longest wait
	e.number(4, 1)  // least bytes
	e.number(4, n*k.singleBytes)
	e.number(1, 0) // isolation level
	e.partition(q)
	e.number(8, offset)
	e.number(4, n*k.singleBytes)
	k.finish(nil)
	answer := k.receive()
	answer.number(4) // throttle time
	answered, code := answer.partition()
	if answered != q {
		fail("fetch from %v answered for %v", q, answered)
	}
	answer.bytes(16)                            // high watermark, last stable offset
	answer.bytes(16 * max(0, answer.number(4))) // aborted transactions
	return code, answer.bytes(max(0, answer.number(4)))
}

func (k *kafkaClient) read(q queue, offset, n int) int {
	code, batches := k.fetch(q, offset, n)
	if code != 0 {
		fail("fetch from %v at offset %d: error %d", q, offset, code)
	}
	got := 0
	for ; len(batches) > 0; got++ {
		stored := decoder(batches.bytes(k.singleBytes))
		first, length := stored.number(8), stored.number(4)
		if first != offset+got || length != len(stored) {
			fail("%v: %d bytes at offset %d, in place of offset %d", q, length, first, offset+got)
		}
	}
	return got
}
