// The load of test/e2e/replication/restarts/load.ts with etcd's client. It has the same argument and output.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const timeout = 10 * time.Second

type settings struct {
	Endpoints              []string
	Writers                int
	Certificates, Password string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(given settings) *etcd.Client {
	// DialTimeout also limits the wait for the first renewal of a lease. The default of 5 s is too short on a busy machine.
	config := etcd.Config{Endpoints: given.Endpoints, DialTimeout: timeout, Logger: zap.NewNop()}
	if given.Certificates != "" {
		path := func(file string) string { return filepath.Join(given.Certificates, file) }
		files := transport.TLSInfo{TrustedCAFile: path("ca.crt"), CertFile: path("client.crt"), KeyFile: path("client.key")}
		config.TLS, config.Username, config.Password = must(files.ClientConfig()), "root", given.Password
	}
	return must(etcd.New(config))
}

func main() {
	var given settings
	must(0, json.Unmarshal([]byte(os.Args[1]), &given))
	client := connect(given)
	background := context.Background()

	renewals := must(client.KeepAlive(background, must(client.Grant(background, 10)).ID))
	go func() {
		for range renewals {
		}
		fmt.Println("failed lease: lost")
	}()

	changes := client.Watch(etcd.WithRequireLeader(background), "key", etcd.WithRev(1))
	go func() {
		var err error
		for response := range changes {
			err = response.Err()
			for range response.Events {
				fmt.Println("event")
			}
		}
		fmt.Println("failed watch:", err)
	}()

	var isOver atomic.Bool
	var running sync.WaitGroup
	repeat := func(name string, pause time.Duration, request func(context.Context) error) {
		running.Add(1)
		go func() {
			defer running.Done()
			for ; !isOver.Load(); time.Sleep(pause) {
				ctx, cancel := context.WithTimeout(background, timeout)
				if err := request(ctx); err != nil {
					fmt.Printf("failed %s: %v\n", name, err)
				} else {
					fmt.Println(name)
				}
				cancel()
			}
		}()
	}
	for range given.Writers {
		repeat("put", time.Millisecond, func(ctx context.Context) error {
			_, err := client.Put(ctx, "key", "value")
			return err
		})
	}
	repeat("get", 10*time.Millisecond, func(ctx context.Context) error {
		_, err := client.Get(ctx, "key")
		return err
	})

	must(os.Stdin.Read(make([]byte, 1)))
	isOver.Store(true)
	running.Wait()
	fmt.Println("version", must(client.Get(background, "key")).Kvs[0].Version)
	must(io.Copy(io.Discard, os.Stdin))
}
