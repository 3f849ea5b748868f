package main

import (
	"fmt"
	"strconv"
	"time"
)

const (
	producerGroup                       = "typeload"
	sysPrepared, sysCommit, sysRollback = 4, 8, 12
	// Producers pause while so many deliveries are missing, which bounds the end of a run.
	backlogMax = 200_000
)

type producer struct {
	*ledger
	conn *connection
	due  <-chan time.Time
	end  time.Time
	body []byte
}

// produce keeps the window of one connection full until the end.
func produce(l *ledger, due <-chan time.Time, end time.Time) {
	p := producer{ledger: l, conn: connect(), due: due, end: end}
	for range *window {
		p.sendNext()
	}
	p.conn.finish()
}

func (p *producer) sendNext() {
	if *rate > 0 {
		p.conn.flush()
		if start, ok := <-p.due; ok {
			p.send(p.nextNumber(), start)
		}
		return
	}
	for p.missing() > backlogMax && time.Now().Before(p.end) {
		p.conn.flush()
		time.Sleep(time.Millisecond)
	}
	if time.Now().Before(p.end) {
		p.send(p.nextNumber(), time.Now())
	}
}

func property(name, value string) string { return name + `\u0001` + value + `\u0002` }

func (p *producer) properties(number, nowMs int64) string {
	own := ""
	switch {
	case p.transaction:
		own = property("TRAN_MSG", "true") + property("PGROUP", producerGroup)
	case p.timer:
		own = property("TIMER_DELIVER_MS", strconv.FormatInt(nowMs+delay.Milliseconds(), 10))
	case p.sql:
		own = property("region", "eu") + property("amount", strconv.FormatInt(number%100, 10))
	}
	return own + property("UNIQ_KEY", p.uniqueKey(number)) + property("WAIT", "true") +
		property("TAGS", "TagA")
}

func (p *producer) send(number int64, start time.Time) {
	nowMs, sysFlag := start.UnixMilli(), 0
	if p.transaction {
		sysFlag = sysPrepared
	}
	// The second term spreads every hundredth message over all queues.
	queue := (number + number/100) % int64(*queues)
	fields := fmt.Sprintf(`"a":"%s","b":"%s","c":"TBW102","d":"4","e":"%d","f":"%d","g":"%d",`+
		`"h":"0","i":"%s","j":"0","k":"false","m":"false"`,
		producerGroup, *topic, queue, sysFlag, nowMs, p.properties(number, nowMs))
	p.body = p.appendBody(p.body[:0], number, start)
	p.conn.request(requestSend, fields, p.body, func(r reply) { p.onSent(number, start, r) })
}

func (p *producer) onSent(number int64, start time.Time, r reply) {
	if r.number("code") == codeBusy {
		p.busy.Add(1)
		p.send(number, start)
		return
	}
	requireSuccess(r)
	if *rate > 0 {
		p.toReply.add(start)
	}
	if p.transaction {
		p.endTransaction(number, r)
	}
	p.sendNext()
}

func (p *producer) endTransaction(number int64, sent reply) {
	id, outcome := sent.text("msgId"), sysCommit
	logOffset, err := strconv.ParseInt(id[len(id)-16:], 16, 64)
	check(err)
	if p.attempts(number) == 0 {
		outcome = sysRollback
	}
	key := p.uniqueKey(number)
	fields := fmt.Sprintf(`"producerGroup":"%s","topic":"%s","tranStateTableOffset":"%s",`+
		`"commitLogOffset":"%d","commitOrRollback":"%d","fromTransactionCheck":"false",`+
		`"msgId":"%s","transactionId":"%s"`,
		producerGroup, *topic, sent.text("queueOffset"), logOffset, outcome, key, key)
	p.conn.request(requestEndTransaction, fields, nil, nil)
}
