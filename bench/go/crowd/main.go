// The clients of bench/crowd/load.ts, which describes the argument and the output.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var job struct {
	Kind, Endpoint, Certificates string
	Seconds                      float64
}

type request func(context.Context) error

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

var config = sync.OnceValue(func() etcd.Config {
	config := etcd.Config{Endpoints: []string{job.Endpoint}, Logger: zap.NewNop()}
	if job.Certificates != "" {
		path := func(file string) string { return filepath.Join(job.Certificates, file) }
		files := transport.TLSInfo{TrustedCAFile: path("ca.crt"), CertFile: path("client.crt"), KeyFile: path("client.key")}
		config.TLS = must(files.ClientConfig())
	}
	return config
})

func connect() *etcd.Client { return must(etcd.New(config())) }

func randomValue(length int) string {
	value := make([]byte, length)
	must(rand.Read(value))
	return string(value)
}

func putAll(ctx context.Context, client *etcd.Client, prefix string, count int, value func() string) error {
	puts := make([]etcd.Op, count)
	for i := range puts {
		puts[i] = etcd.OpPut(fmt.Sprintf("%s/%d", prefix, i), value())
	}
	return errorOf(client.Txn(ctx).Then(puts...).Commit())
}

var (
	running sync.WaitGroup
	lock    sync.Mutex
	outcome = struct {
		Done     int                  `json:"done"`
		Failures map[string]int       `json:"failures"`
		TimesMs  map[string][]float64 `json:"timesMs"`
	}{0, map[string]int{}, map[string][]float64{}}
)

func count(err error) {
	lock.Lock()
	defer lock.Unlock()
	if err == nil {
		outcome.Done++
	} else {
		outcome.Failures[err.Error()]++
	}
}

// Does not wait for the request, so a slow member cannot lower the number of slow samples.
func sample(name string, timeout time.Duration, send request) {
	since := time.Now()
	running.Go(func() {
		ctx, cancel := context.WithDeadline(context.Background(), since.Add(timeout))
		defer cancel()
		count(send(ctx))
		lock.Lock()
		defer lock.Unlock()
		outcome.TimesMs[name] = append(outcome.TimesMs[name], float64(time.Since(since).Microseconds())/1000)
	})
}

func visit(ctx context.Context) error {
	visitor := connect()
	defer visitor.Close()
	return errorOf(visitor.Get(ctx, "/modest"))
}

func beModest(run context.Context) {
	const timeout = 5 * time.Second
	client := connect()
	var renewals <-chan *etcd.LeaseKeepAliveResponse
	if lease, err := client.Grant(run, 3); err != nil {
		count(err)
	} else {
		renewals = must(client.KeepAlive(context.Background(), lease.ID))
	}
	requests, visits := time.Tick(20*time.Millisecond), time.Tick(500*time.Millisecond)
	for {
		select {
		case <-requests:
			sample("put", timeout, func(ctx context.Context) error { return errorOf(client.Put(ctx, "/modest", "1")) })
			sample("read", timeout, func(ctx context.Context) error { return errorOf(client.Get(ctx, "/modest")) })
		case <-visits:
			sample("connect", timeout, visit)
		case _, isAlive := <-renewals:
			if !isAlive {
				count(fmt.Errorf("the lease was lost"))
				renewals = nil
			}
		case <-run.Done():
			return
		}
	}
}

type greed struct {
	atOnce, watchers int
	send             func(ctx context.Context, client *etcd.Client, ownKey string) error
}

func putting(atOnce, watchers, length int) greed {
	value := randomValue(length)
	return greed{atOnce, watchers, func(ctx context.Context, client *etcd.Client, key string) error {
		return errorOf(client.Put(ctx, key, value))
	}}
}

func listing(atOnce int, options ...etcd.OpOption) greed {
	return greed{atOnce, 0, func(ctx context.Context, client *etcd.Client, _ string) error {
		return errorOf(client.Get(ctx, "/pods/", options...))
	}}
}

var smallValue = sync.OnceValue(func() string { return randomValue(256) })

var greeds = map[string]greed{
	"puts":    putting(8000, 0, 256),
	"big":     putting(64, 0, 1<<20),
	"watches": putting(16, 4000, 256),
	"fanout":  putting(1, 200, 1_000_000),
	"lists":   listing(16, etcd.WithPrefix()),
	"sorted":  listing(32, etcd.WithLastRev()...),
	"counts":  listing(1000, etcd.WithPrefix(), etcd.WithLimit(10), etcd.WithRev(150)),
	"txns": {400, 0, func(ctx context.Context, client *etcd.Client, key string) error {
		return putAll(ctx, client, key, 128, smallValue)
	}},
	"history": {32, 0, func(ctx context.Context, client *etcd.Client, _ string) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		first := <-client.Watch(ctx, "/pods/", etcd.WithPrefix(), etcd.WithRev(1))
		return first.Err()
	}},
}

func beGreedy(run context.Context, greed greed) {
	const connections = 4
	prefix := "/" + job.Kind + "/"
	end, _ := run.Deadline()
	var clients [connections]*etcd.Client
	for i := range clients {
		clients[i] = connect()
	}
	var created sync.WaitGroup
	for i := range greed.watchers {
		created.Add(1)
		go func() {
			responses := clients[i%connections].Watch(run, prefix, etcd.WithPrefix())
			created.Done()
			for range responses {
			}
		}()
	}
	created.Wait()
	for i := range greed.atOnce {
		running.Go(func() {
			for {
				err := greed.send(run, clients[i%connections], fmt.Sprint(prefix, i))
				// The member rounds the deadline, and may end a call just before it.
				if time.Until(end) < 10*time.Millisecond {
					return
				}
				count(err)
			}
		})
	}
}

func main() {
	must(0, json.Unmarshal([]byte(os.Args[1]), &job))
	duration := time.Duration(job.Seconds * float64(time.Second))
	run, cancel := context.WithTimeout(context.Background(), duration)
	defer cancel()
	switch job.Kind {
	case "fill":
		client := connect()
		for i := range 200 {
			must(0, putAll(run, client, fmt.Sprint("/pods/", i), 100, func() string { return randomValue(2048) }))
		}
	case "modest":
		beModest(run)
	case "arrive":
		for range 2000 {
			sample("connect", duration, visit)
		}
	default:
		beGreedy(run, greeds[job.Kind])
	}
	running.Wait()
	must(0, json.NewEncoder(os.Stdout).Encode(outcome))
}
