// The client of bench/leases.ts, which describes the argument and the output.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const grantsAtOnce = 500

var job struct {
	Endpoint                             string
	Leases, TTLSeconds, Writers, Seconds int64
}

var renewals, abandoned, puts, failedPuts atomic.Int64

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Each lease is renewed from its grant on.
func grantAll(ctx context.Context, client *etcd.Client) {
	var granting sync.WaitGroup
	var started atomic.Int64
	for range grantsAtOnce {
		granting.Go(func() {
			for started.Add(1) <= job.Leases {
				go keep(client, must(client.Grant(ctx, job.TTLSeconds)).ID)
			}
		})
	}
	granting.Wait()
}

func keep(client *etcd.Client, id etcd.LeaseID) {
	for range must(client.KeepAlive(context.Background(), id)) {
		renewals.Add(1)
	}
	abandoned.Add(1)
}

func write(ctx context.Context, client *etcd.Client, key string) {
	value := make([]byte, 256)
	for ctx.Err() == nil {
		must(rand.Read(value))
		if _, err := client.Put(ctx, key, string(value)); err == nil {
			puts.Add(1)
		} else if ctx.Err() == nil {
			failedPuts.Add(1)
		}
	}
}

func main() {
	must(0, json.Unmarshal([]byte(os.Args[1]), &job))
	duration := time.Duration(job.Seconds) * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), duration+2*time.Minute)
	defer cancel()
	client := must(etcd.New(etcd.Config{Endpoints: []string{job.Endpoint}, Logger: zap.NewNop()}))
	grantAll(ctx, client)

	renewals.Store(0)
	writing, stopWriting := context.WithCancel(ctx)
	for i := range job.Writers {
		go write(writing, client, fmt.Sprint("/writers/", i))
	}
	time.Sleep(duration)
	stopWriting()

	outcome := map[string]int64{"renewals": renewals.Load(), "puts": puts.Load(), "failedPuts": failedPuts.Load()}
	// After a linearizable read, a follower has applied all revokes.
	must(client.Get(ctx, "/writers/0"))
	outcome["expired"] = job.Leases - int64(len(must(client.Leases(ctx)).Leases))
	outcome["abandoned"] = abandoned.Load()
	must(0, json.NewEncoder(os.Stdout).Encode(outcome))
}
