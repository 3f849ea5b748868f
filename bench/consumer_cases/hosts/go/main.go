// The host of the Go remoting client and the Go gRPC SDK. See ../../clients.py.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The stop function of each consumer, by member id.
var running sync.Map

type member struct {
	id, kind, group, tags string
	topics                []string
	work                  time.Duration
}

func parse(fields []string) *member {
	workMs, _ := strconv.Atoi(fields[6])
	return &member{id: fields[1], kind: fields[2], group: fields[3], tags: fields[5],
		topics: strings.Split(fields[4], ","), work: time.Duration(workMs) * time.Millisecond}
}

func (m *member) consume(body []byte) {
	fmt.Printf("began\t%s\t%s\n", m.id, body)
	if !strings.HasPrefix(string(body), "probe") {
		time.Sleep(m.work)
	}
	fmt.Printf("consumed\t%s\t%s\n", m.id, body)
}

func start(m *member) error {
	switch m.kind {
	case "remoting":
		return startRemoting(m)
	case "push":
		return startPush(m)
	default:
		return startSimple(m)
	}
}

func obey(fields []string) {
	var err error
	event := "started"
	if fields[0] == "start" {
		err = start(parse(fields))
	} else {
		stop, _ := running.Load(fields[1])
		event, err = "stopped", stop.(func() error)()
	}
	if err != nil {
		event = "error"
	}
	fmt.Printf("%s\t%s\t%v\n", event, fields[1], err)
}

func main() {
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		go obey(strings.Split(input.Text(), "\t"))
	}
}
