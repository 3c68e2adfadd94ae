// etcd's client, driven by test/chaos/lasting/clients/go.ts. It watches one key twice, holds a lease, and makes one call for
// each line of its input. It repeats nothing beyond what etcd's client repeats by itself.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// How often a stream is opened until the client's rotation gives it to the wanted member.
const placements = 200

type settings struct {
	Endpoints             []string
	AuthorityFile, Key    string
	HomeID                uint64 `json:",string"`
	TTLSeconds, TimeoutMs int64
	DetectsSilence        bool
}

type call struct {
	ID          int
	Kind, Value string
}

type object = map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func report(line object) {
	fmt.Println(string(must(json.Marshal(line))))
}

func pairOf(kv *mvccpb.KeyValue) object {
	return object{"value": string(kv.Value), "createRevision": kv.CreateRevision, "modRevision": kv.ModRevision, "version": kv.Version}
}

func connect(given settings) *etcd.Client {
	config := etcd.Config{Endpoints: given.Endpoints, DialTimeout: 30 * time.Second, Logger: zap.NewNop()}
	if given.AuthorityFile != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: given.AuthorityFile}.ClientConfig())
	}
	if given.DetectsSilence {
		// gRPC raises any shorter interval to 10 s.
		config.DialKeepAliveTime, config.DialKeepAliveTimeout = 10*time.Second, time.Second
	}
	return must(etcd.New(config))
}

func watchAtHome(ctx context.Context, client *etcd.Client, given settings) etcd.WatchChan {
	for range placements {
		watcher := etcd.NewWatcher(client)
		changes := watcher.Watch(ctx, given.Key, etcd.WithCreatedNotify())
		if created := <-changes; created.Header.MemberId == given.HomeID {
			return changes
		}
		watcher.Close()
		time.Sleep(50 * time.Millisecond)
	}
	panic("no watch reached the wanted member")
}

func follow(name string, changes etcd.WatchChan) <-chan object {
	pairs := make(chan object)
	go func() {
		var err error
		for response := range changes {
			err = response.Err()
			for _, event := range response.Events {
				pairs <- pairOf(event.Kv)
			}
		}
		report(object{"kind": "lost", "what": "watch", "reason": fmt.Sprintf("%s: %v", name, err)})
	}()
	return pairs
}

func renewAtHome(client *etcd.Client, given settings, id etcd.LeaseID) <-chan *etcd.LeaseKeepAliveResponse {
	for range placements {
		lessor := etcd.NewLease(client)
		renewals := must(lessor.KeepAlive(context.Background(), id))
		if first := <-renewals; first != nil && first.MemberId == given.HomeID {
			return renewals
		}
		lessor.Close()
	}
	panic("no renewal reached the wanted member")
}

func execute(client *etcd.Client, given settings, asked call) (object, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(given.TimeoutMs)*time.Millisecond)
	defer cancel()
	switch asked.Kind {
	case "put":
		response, err := client.Put(ctx, given.Key, asked.Value)
		if err != nil {
			return nil, err
		}
		return object{"revision": response.Header.Revision}, nil
	case "txn":
		response, err := client.Txn(ctx).Then(etcd.OpPut(given.Key, asked.Value)).Commit()
		if err != nil {
			return nil, err
		}
		return object{"revision": response.Header.Revision}, nil
	default:
		response, err := client.Get(ctx, given.Key)
		if err != nil {
			return nil, err
		}
		pairs := []object{}
		for _, kv := range response.Kvs {
			pairs = append(pairs, pairOf(kv))
		}
		return object{"revision": response.Header.Revision, "pairs": pairs}, nil
	}
}

func main() {
	var given settings
	must(0, json.Unmarshal([]byte(os.Args[1]), &given))
	client := connect(given)

	plain := follow("plain", watchAtHome(context.Background(), client, given))
	strict := follow("WithRequireLeader", watchAtHome(etcd.WithRequireLeader(context.Background()), client, given))
	// A change counts when both watches have delivered it.
	go func() {
		for pair := range plain {
			if !maps.Equal(pair, <-strict) {
				panic("the two watches have different events")
			}
			report(object{"kind": "change", "pair": pair})
		}
	}()

	lease := must(client.Grant(context.Background(), given.TTLSeconds)).ID
	renewals := renewAtHome(client, given, lease)
	go func() {
		for range renewals {
		}
		report(object{"kind": "lost", "what": "lease", "reason": "the channel of KeepAlive was closed"})
	}()
	report(object{"kind": "ready", "lease": fmt.Sprint(lease)})

	input := json.NewDecoder(os.Stdin)
	for {
		var asked call
		err := input.Decode(&asked)
		if err == io.EOF {
			return
		}
		must(0, err)
		go func() {
			if answer, err := execute(client, given, asked); err != nil {
				report(object{"kind": "failure", "id": asked.ID, "reason": err.Error()})
			} else {
				report(object{"kind": "answer", "id": asked.ID, "answer": answer})
			}
		}()
	}
}
