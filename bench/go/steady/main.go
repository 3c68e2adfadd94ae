// The clients of bench/go-client.ts. They repeat one request until the time is over, and print the milliseconds of each.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const objects, objectBytes, valueBytes, maxConnections = 10_000, 2048, 256, 10

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func noise(length int) string {
	value := make([]byte, length)
	rand.Read(value)
	return string(value)
}

func keyOf(number int) string { return fmt.Sprintf("/objects/%05d", number%objects) }

var requests = map[string]func(client *etcd.Client, number int){
	"fill": func(client *etcd.Client, number int) {
		_, err := client.Put(context.Background(), keyOf(number), noise(objectBytes))
		check(err)
	},
	"put": func(client *etcd.Client, number int) {
		_, err := client.Put(context.Background(), keyOf(number), noise(valueBytes))
		check(err)
	},
	"list": func(client *etcd.Client, _ int) {
		response, err := client.Get(context.Background(), "/objects/", etcd.WithPrefix())
		check(err)
		if len(response.Kvs) != objects {
			log.Fatalf("a list has %d objects", len(response.Kvs))
		}
	},
}

func main() {
	endpoint := flag.String("endpoint", "", "")
	name := flag.String("request", "", "fill, put or list. fill ends when each object exists")
	clients := flag.Int("clients", 1, "")
	duration := flag.Duration("duration", time.Minute, "")
	flag.Parse()
	connections := make([]*etcd.Client, min(*clients, maxConnections))
	for i := range connections {
		var err error
		connections[i], err = etcd.New(etcd.Config{Endpoints: []string{*endpoint}, Logger: zap.NewNop()})
		check(err)
		_, err = connections[i].Get(context.Background(), "connected")
		check(err)
	}
	end := time.Now().Add(*duration)
	timesMs := make([][]float64, *clients)
	var running sync.WaitGroup
	for i := range timesMs {
		running.Go(func() {
			for number := i; time.Now().Before(end) && (*name != "fill" || number < objects); number += *clients {
				since := time.Now()
				requests[*name](connections[i%len(connections)], number)
				timesMs[i] = append(timesMs[i], float64(time.Since(since).Microseconds())/1000)
			}
		})
	}
	running.Wait()
	check(json.NewEncoder(os.Stdout).Encode(slices.Concat(timesMs...)))
}
