package main

import (
	"slices"
	"sync"
	"time"
)

// durations collects measurements from many goroutines.
type durations struct {
	mutex sync.Mutex
	all   []time.Duration
}

func (d *durations) add(duration time.Duration) {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	d.all = append(d.all, duration)
}

// sleepUntil records how late the goroutine continues. That delay is the machine's or this process's, not a member's.
func (d *durations) sleepUntil(due time.Time) {
	time.Sleep(time.Until(due))
	d.add(time.Since(due))
}

// takeSpread removes all measurements, and returns their percentiles. It returns nil if there are none.
func (d *durations) takeSpread() fields {
	d.mutex.Lock()
	all := d.all
	d.all = nil
	d.mutex.Unlock()
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	ms := func(percent int) float64 { return all[(len(all)*percent+99)/100-1].Seconds() * 1000 }
	return fields{"p50Ms": ms(50), "p99Ms": ms(99), "maxMs": ms(100)}
}
