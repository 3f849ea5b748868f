// Each queue must behave like one append-only log, whichever replica served it.
package main

import (
	"fmt"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

const endOfTime = math.MaxInt64 - 2

type appendAt struct {
	offset int
	value  string
}

type readAt appendAt

type readLength int

// An entry is the state of the model: the log that ends with it.
type entry struct {
	previous *entry
	length   int
	value    string
}

func step(state, input, _ interface{}) (bool, interface{}) {
	last := state.(*entry)
	switch operation := input.(type) {
	case appendAt:
		return operation.offset == last.length, &entry{last, last.length + 1, operation.value}
	case readAt:
		found := last
		for found.length > operation.offset+1 {
			found = found.previous
		}
		return found.length == operation.offset+1 && found.value == operation.value, last
	default:
		return int(input.(readLength)) == last.length, last
	}
}

func equal(first, second interface{}) bool {
	a, b := first.(*entry), second.(*entry)
	for a != b && a.length == b.length && a.value == b.value {
		a, b = a.previous, b.previous
	}
	return a == b
}

// operationsByQueue settles the sends of unknown outcome by the final queues: such a send took
// effect where its value is stored, at any time after it began, and else not at all. The same holds
// for the copies that the broker makes of delayed and transactional messages.
func operationsByQueue(h *history) map[queueID][]porcupine.Operation {
	operations := map[queueID][]porcupine.Operation{}
	add := func(queue queueID, input interface{}, call, end int64) {
		operation := porcupine.Operation{Input: input, Call: call, Return: end}
		operations[queue] = append(operations[queue], operation)
	}
	for value, s := range h.sends {
		if s.offset >= 0 {
			add(s.queue, appendAt{s.offset, value}, s.earliest, s.end)
		}
	}
	for queue, values := range h.stored {
		for offset, value := range values {
			if s := h.sends[value]; s.position != (position{queue, offset}) {
				add(queue, appendAt{offset, value}, s.earliest, endOfTime)
			}
		}
	}
	for _, d := range h.deliveries {
		// What was read earlier must still be there when the consumer gets it.
		if d.offset >= 0 {
			add(d.queue, readAt{d.offset, d.value}, d.time, d.time+1)
		}
	}
	for queue := range operations {
		add(queue, readLength(len(h.stored[queue])), endOfTime+1, endOfTime+2)
	}
	return operations
}

// checkLinearizable takes one queue at a time, because porcupine's memory is quadratic.
func checkLinearizable(h *history) (faults []string) {
	empty := &entry{}
	model := porcupine.Model{Init: func() interface{} { return empty }, Step: step, Equal: equal}
	count := 0
	for queue, operations := range operationsByQueue(h) {
		count += len(operations)
		result := porcupine.CheckOperationsTimeout(model, operations, 2*time.Minute)
		if result != porcupine.Ok {
			faults = append(faults, fmt.Sprintf("queue %v is not linearizable: %s", queue, result))
		}
	}
	fmt.Printf("  porcupine checked %d operations\n", count)
	return faults
}
