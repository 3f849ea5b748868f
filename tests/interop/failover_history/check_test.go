package main

import (
	"strings"
	"testing"
)

const correct = `group t g ordered
send t a ok 10 20 0 0
send t b unknown 30 40 -1 -1
send t c ok 50 60 0 1
send t d unknown 70 80 -1 -1
send t e rollback 70 80 -1 -1
got t a g 25 0 0
got t c g 90 0 1
got t a g 91 0 0
got t b g 92 0 2
stored t a 0 0
stored t c 0 1
stored t b 0 2
`

func faultsOf(t *testing.T, text string) string {
	h, err := readHistory(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(check(h), "\n")
}

func TestAcceptsLateEffectsAndRepeatedDeliveries(t *testing.T) {
	if faults := faultsOf(t, correct); faults != "" {
		t.Error(faults)
	}
}

func TestFindsPlantedFaults(t *testing.T) {
	const unknown, illegal = "d unknown 70 80 -1 -1", "not linearizable: Illegal"
	for name, c := range map[string]struct{ from, to, fault string }{
		"a lost last message":       {unknown, "d ok 70 80 0 3", illegal},
		"two leaders":               {unknown, "d ok 70 80 0 1", illegal},
		"sends out of order":        {"a ok 10 20", "a ok 61 62", illegal},
		"a read that is taken back": {"got t b", "got t d", illegal},
		"an early delivery":         {"b unknown 30 40", "b ok 95 40", illegal},
		"a lost delayed message":    {unknown, "d ok 70 80 -1 -1", "acknowledged, and is lost"},
		"a stored rollback":         {"b unknown", "b rollback", "rolled back"},
		"a skipped message":         {"got t c g 90 0 1\n", "", "never consumed c"},
		"consumption out of order":  {"got t a g 25 0 0\n", "", "out of order"},
	} {
		faults := faultsOf(t, strings.Replace(correct, c.from, c.to, 1))
		if !strings.Contains(faults, c.fault) {
			t.Errorf("%s: found %q", name, faults)
		}
	}
}
