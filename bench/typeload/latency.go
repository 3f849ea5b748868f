package main

import (
	"fmt"
	"runtime"
	"sort"
	"sync"
	"syscall"
	"time"
)

type latencies struct {
	lock   sync.Mutex
	micros []int64
}

func (l *latencies) add(since time.Time) {
	l.lock.Lock()
	defer l.lock.Unlock()
	l.micros = append(l.micros, time.Since(since).Microseconds())
}

// members returns the percentiles as JSON members, each after a comma.
func (l *latencies) members(name string) string {
	n := len(l.micros)
	if n == 0 {
		return ""
	}
	sort.Slice(l.micros, func(i, j int) bool { return l.micros[i] < l.micros[j] })
	return fmt.Sprintf(`,"%[1]s_p50_us":%[2]d,"%[1]s_p99_us":%[3]d,"%[1]s_p999_us":%[4]d`,
		name, l.micros[n/2], l.micros[n*99/100], l.micros[n*999/1000])
}

// schedule gives out the intended time of each send. It sleeps in the kernel, because time.Sleep
// wakes in steps of a millisecond.
func schedule(due chan<- time.Time, end time.Time) {
	runtime.LockOSThread()
	for next := time.Now(); next.Before(end); next = next.Add(time.Duration(1e9 / *rate)) {
		for time.Until(next) > 0 {
			pause := syscall.NsecToTimespec(int64(time.Until(next)))
			_ = syscall.Nanosleep(&pause, nil) // A signal may end it early.
		}
		due <- next
	}
	close(due)
}
