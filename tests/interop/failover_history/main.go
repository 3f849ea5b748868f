// Checks the history on standard input, prints its faults, and fails if there are any.
package main

import (
	"fmt"
	"os"
)

const faultsShown = 20

func checkStored(h *history) (faults []string) {
	copies := map[string]int{}
	for queue, values := range h.stored {
		for _, value := range values {
			copies[value]++
			if s := h.sends[value]; s.queue.topic != queue.topic || s.outcome == "rollback" {
				faults = append(faults, value+" is stored, but was rolled back or never sent")
			}
		}
	}
	outcomes, repeated := map[string]int{}, 0
	for value, s := range h.sends {
		outcomes[s.outcome]++
		if s.outcome == "ok" && copies[value] == 0 {
			faults = append(faults, fmt.Sprintf("%s was acknowledged, and is lost: %v", value, s))
		}
		if copies[value] > 1 {
			repeated++
		}
	}
	for _, d := range h.deliveries {
		if copies[d.value] == 0 {
			faults = append(faults, fmt.Sprintf("%s was consumed, and is lost: %v", d.value, d))
		}
	}
	fmt.Printf("  sends: %v; stored more than once: %d\n", outcomes, repeated)
	return faults
}

// checkGroup allows repeated deliveries. An ordered group may go back, but never skip an offset.
func checkGroup(h *history, g group) (faults []string) {
	consumed, next, deliveries := map[string]bool{}, map[queueID]int{}, 0
	for _, d := range h.deliveries {
		if d.group != g.name {
			continue
		}
		deliveries++
		consumed[d.value] = true
		if g.ordered && d.offset > next[d.queue] {
			faults = append(faults, fmt.Sprintf("%s consumed %v out of order", g.name, d))
		}
		if d.offset >= next[d.queue] {
			next[d.queue] = d.offset + 1
		}
	}
	for value, s := range h.sends {
		if s.queue.topic == g.topic && s.outcome == "ok" && !consumed[value] {
			faults = append(faults, fmt.Sprintf("%s never consumed %s: %v", g.name, value, s))
		}
	}
	if deliveries == 0 {
		faults = append(faults, g.name+" consumed nothing")
	}
	fmt.Printf("  group %s: %d messages in %d deliveries\n", g.name, len(consumed), deliveries)
	return faults
}

func check(h *history) []string {
	faults := append(checkLinearizable(h), checkStored(h)...)
	for _, g := range h.groups {
		faults = append(faults, checkGroup(h, g)...)
	}
	if len(h.groups) == 0 {
		faults = append(faults, "the history has no consumer group")
	}
	return faults
}

func main() {
	h, err := readHistory(os.Stdin)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	faults := check(h)
	for i := 0; i < len(faults) && i < faultsShown; i++ {
		fmt.Println(" ", faults[i])
	}
	if len(faults) > 0 {
		fmt.Printf("  %d faults\n", len(faults))
		os.Exit(1)
	}
}
