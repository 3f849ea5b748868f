// The Go member of tests/client/groups, which describes what it reads and prints.
//
// Two strategies of the Go client cannot share a group with Java clients: its consistent hash uses another hash function, and its
// "nearby" is the average. They are written out here, as a user with a mixed group has to.
package main

import (
	"context"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

type queues = []*primitive.MessageQueue

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func hash(text string) uint32 {
	sum := md5.Sum([]byte(text))
	return binary.BigEndian.Uint32(sum[:])
}

func byHash(_, self string, all queues, clients []string) (mine queues) {
	for _, q := range all {
		owner, nearest := "", ^uint32(0)
		for _, client := range clients {
			for node := 0; node < 25; node++ {
				if ahead := hash(fmt.Sprintf("%s-%d", client, node)) - hash(q.String()); ahead <= nearest {
					owner, nearest = client, ahead
				}
			}
		}
		if owner == self {
			mine = append(mine, q)
		}
	}
	return mine
}

func nearby(group, self string, all queues, clients []string) (mine queues) {
	for _, room := range []string{"east", "west"} {
		var there queues
		var near []string
		for _, q := range all {
			if strings.Contains(q.BrokerName, room) {
				there = append(there, q)
			}
		}
		for _, client := range clients {
			if strings.Contains(client, room) {
				near = append(near, client)
			}
		}
		if near == nil {
			near = clients
		}
		mine = append(mine, consumer.AllocateByAveragely(group, self, there, near)...)
	}
	return mine
}

func configured() (list queues) {
	for _, broker := range []string{"east@a", "west@b"} {
		for _, id := range []int{2, 5} {
			list = append(list, &primitive.MessageQueue{Topic: "Shared", BrokerName: broker, QueueId: id})
		}
	}
	return list
}

var strategies = map[string]consumer.AllocateStrategy{
	"average": consumer.AllocateByAveragely,
	"circle":  consumer.AllocateByAveragelyCircle,
	"config":  consumer.AllocateByConfig(configured()),
	"room":    consumer.AllocateByMachineRoom([]string{"east", "west"}),
	"hash":    byHash,
	"nearby":  nearby,
}

func printing(group, self string, all queues, clients []string) queues {
	mine, line := strategies[group](group, self, all, clients), "has "+group
	for _, q := range mine {
		line += fmt.Sprintf(" %s/%d", q.BrokerName, q.QueueId)
	}
	if len(all) > 0 && all[0].Topic == "Shared" {
		fmt.Println(line)
	}
	return mine
}

func main() {
	rlog.SetLogLevel("fatal")
	for _, group := range os.Args[3:] {
		group := group
		c, err := consumer.NewPushConsumer(consumer.WithGroupName(group), consumer.WithNameServer([]string{os.Args[1]}),
			consumer.WithInstance(os.Args[2]+group), consumer.WithStrategy(printing),
			consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
		check(err)
		check(c.Subscribe("Shared", consumer.MessageSelector{Type: consumer.TAG, Expression: "*"},
			func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
				for _, m := range messages {
					fmt.Println("got", group, m.MsgId)
				}
				return consumer.ConsumeSuccess, nil
			}))
		check(c.Start())
		defer c.Shutdown()
	}
	io.ReadAll(os.Stdin)
}
