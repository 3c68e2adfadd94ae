// The clients of bench/requests/go-clients.ts, which describes the arguments and the output.
// A failed request or a wrong response ends the program with exit code 1.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

var job struct {
	Row, Setting, Certificates string
	// The program etcdctl or quorate.
	Command                  string
	Endpoints, HTTPEndpoints []string
	// The path of each gRPC method in the JSON gateway.
	JSONPaths map[string]string
	Seed      uint64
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

func expect[T comparable](what string, found, wanted T) {
	if found != wanted {
		log.Fatalf("wrong %s: %.80q instead of %.80q", what, fmt.Sprint(found), fmt.Sprint(wanted))
	}
}

// rows has an entry for each protocol of each line of the table.
func rows() (all []row) {
	for _, line := range table {
		for _, via := range strings.Fields(line.Via) {
			one := line
			one.Name, one.Via = via+"/"+line.Name, via
			all = append(all, one)
		}
	}
	return all
}

// turn returns the duration of each operation. Each caller completes at least one.
func turn(callers []*caller, seconds float64) []time.Duration {
	start := time.Now()
	times := make([][]time.Duration, len(callers))
	var running sync.WaitGroup
	for i, c := range callers {
		running.Go(func() {
			for len(times[i]) == 0 || time.Since(start).Seconds() < seconds {
				since := time.Now()
				c.operate()
				times[i] = append(times[i], time.Since(since))
			}
			c.finishTurn()
		})
	}
	running.Wait()
	return slices.Concat(times...)
}

func run(chosen row) {
	callers := newCallers(chosen.Via, chosen.Callers)
	for _, c := range callers {
		c.operate = chosen.prepare(c)
	}
	for seconds := 0.0; ; {
		if _, err := fmt.Scan(&seconds); err != nil {
			return
		}
		start := time.Now()
		times := turn(callers, seconds)
		elapsed := time.Since(start).Seconds()
		slices.Sort(times)
		p99 := times[(len(times)*99+99)/100-1]
		printJSON(map[string]any{"count": len(times), "seconds": elapsed, "p99Ms": p99.Seconds() * 1000})
	}
}

func printJSON(value any) { check(json.NewEncoder(os.Stdout).Encode(value)) }

func main() {
	log.SetFlags(0)
	if os.Args[1] == "list" {
		printJSON(rows())
		return
	}
	check(json.Unmarshal([]byte(os.Args[2]), &job))
	switch os.Args[1] {
	case "fill":
		fill()
		fmt.Println("done")
	case "reset":
		reset()
		fmt.Println("done")
	case "run":
		all := rows()
		run(all[slices.IndexFunc(all, func(one row) bool { return one.Name == job.Row })])
	}
}
