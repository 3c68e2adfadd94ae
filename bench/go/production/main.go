// The clients of bench/production/load.ts, which describes the argument and the output.
// A failed request or a wrong response ends the program with exit code 1.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"quorate/bench/secure"
)

var job struct {
	Workload, Certificates string
	Endpoints              []string
	LeadInSeconds, Seconds float64
}

// The parent process limits the time.
var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// A client connects to all members, and sends its calls to them in turn.
func newClient() *etcd.Client {
	return must(etcd.New(must(secure.Config(job.Endpoints, job.Certificates, "client"))))
}

// repeat returns the duration of each operation. Each caller completes at least one.
func repeat(callers []operation, seconds float64) []time.Duration {
	start := time.Now()
	times := make([][]time.Duration, len(callers))
	var running sync.WaitGroup
	for i, operate := range callers {
		running.Go(func() {
			for len(times[i]) == 0 || time.Since(start).Seconds() < seconds {
				since := time.Now()
				operate()
				times[i] = append(times[i], time.Since(since))
			}
		})
	}
	running.Wait()
	return slices.Concat(times...)
}

func main() {
	log.SetFlags(0)
	check(json.Unmarshal([]byte(os.Args[1]), &job))
	prepare, isKnown := workloads[job.Workload]
	if !isKnown {
		log.Fatalf("there is no workload %q", job.Workload)
	}
	clients := pool{newClient(), newClient(), newClient()}
	createObjects(clients[0])
	callers, finish := prepare(clients)
	repeat(callers, job.LeadInSeconds)

	fmt.Println("start")
	start := time.Now()
	times := repeat(callers, job.Seconds)
	// Events that are still on their way belong to the work of the turn.
	if finish != nil {
		finish()
	}
	seconds := time.Since(start).Seconds()
	fmt.Println("end")

	slices.Sort(times)
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"count":     len(times),
		"perSecond": float64(len(times)) / seconds,
		"p99Ms":     times[(len(times)*99+99)/100-1].Seconds() * 1000,
	}))
}
