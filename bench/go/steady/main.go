// The clients of bench/peers.ts. They repeat a put until the time is over, and print a summary.
// A failed request ends the program. This is a module of its own, so that the tests need no client of ZooKeeper or NATS.
package main

import (
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const valueBytes, maxConnections = 256, 10

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func noise(length int) []byte {
	value := make([]byte, length)
	rand.Read(value)
	return value
}

// findLeader also waits for a new cluster to start.
func findLeader(of protocol, endpoints []string) string {
	var lastError error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		var leaders []string
		lastError = nil
		for _, endpoint := range endpoints {
			if isLeader, err := of.isLeader(endpoint); err != nil {
				lastError = err
			} else if isLeader {
				leaders = append(leaders, endpoint)
			}
		}
		if lastError == nil && len(leaders) == 1 {
			return leaders[0]
		}
	}
	log.Fatalf("the members have no leader, or one does not serve: %v", lastError)
	return ""
}

func main() {
	protocolName := flag.String("protocol", "etcd", "etcd, zookeeper or nats")
	endpoints := flag.String("endpoints", "", "all members, with commas. The load goes to the leader")
	clients := flag.Int("clients", 1, "")
	duration := flag.Duration("duration", time.Minute, "")
	flag.Parse()
	chosen, isKnown := protocols[*protocolName]
	if !isKnown || *endpoints == "" || *clients < 1 {
		flag.Usage()
		os.Exit(2)
	}
	leader := findLeader(chosen, strings.Split(*endpoints, ","))
	connections := make([]connection, min(*clients, maxConnections))
	for i := range connections {
		var err error
		connections[i], err = chosen.connect(leader)
		check(err)
	}
	start := time.Now()
	times := make([][]time.Duration, *clients)
	var running sync.WaitGroup
	for i := range times {
		running.Go(func() {
			for time.Since(start) < *duration {
				since := time.Now()
				check(connections[i%len(connections)].put(fmt.Sprintf("/client-%d", i), noise(valueBytes)))
				times[i] = append(times[i], time.Since(since))
			}
		})
	}
	running.Wait()
	seconds := time.Since(start).Seconds()
	for _, each := range connections {
		running.Go(each.close)
	}
	running.Wait()
	all := slices.Concat(times...)
	slices.Sort(all)
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"count":     len(all),
		"perSecond": float64(len(all)) / seconds,
		"p99Ms":     all[(len(all)*99+99)/100-1].Seconds() * 1000,
	}))
}
