package main

import (
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type operation func()

// A workload returns the operation of each caller. Unless `finish` is nil, it makes the last checks and cleans up.
type workload func(clients pool) (callers []operation, finish func())

var workloads = map[string]workload{
	"update":   updates(48),
	"update-1": updates(1),
	"get":      gets,
	"pages":    pages,
	"fan-out":  fanOut,
	"lock":     locks,
	"renew":    renewals,
	"connect":  connects,
}

type pool []*etcd.Client

// callers divides the callers evenly among the clients.
func (clients pool) callers(count int, prepare func(*etcd.Client) operation) []operation {
	callers := make([]operation, count)
	for i := range callers {
		callers[i] = prepare(clients[i%len(clients)])
	}
	return callers
}

func currentRevision(client *etcd.Client) int64 {
	return must(client.Get(ctx, keyOf(0))).Header.Revision
}

// follow expects one event for each revision after the given one. It returns when the watch exists.
func follow(client *etcd.Client, prefix string, revision int64, onEvent func(*etcd.Event)) {
	responses := client.Watch(ctx, prefix, etcd.WithRev(revision+1), etcd.WithPrefix(), etcd.WithPrevKV(), etcd.WithCreatedNotify())
	if first := <-responses; !first.Created {
		log.Fatalf("a watch was not created: %v", first.Err())
	}
	go func() {
		for response := range responses {
			check(response.Err())
			for _, event := range response.Events {
				revision++
				if event.Kv.ModRevision != revision {
					log.Fatalf("a watch has got revision %d instead of %d", event.Kv.ModRevision, revision)
				}
				if event.IsModify() && (event.PrevKv == nil || event.PrevKv.Version != event.Kv.Version-1) {
					log.Fatalf("the event of revision %d lacks the previous version", revision)
				}
				onEvent(event)
			}
		}
		log.Fatal("a watch has ended")
	}()
}

// The revision of an acknowledged update of each object. A later read must not return an older one.
var acknowledged [objectCount]atomic.Int64

// update returns false if another caller has changed the object after the read.
func update(client *etcd.Client, object int) bool {
	key, oldestAllowed := keyOf(object), acknowledged[object].Load()
	read := readObject(client, object)
	if read.ModRevision < oldestAllowed {
		log.Fatalf("a read of %s has returned revision %d after the write of %d", key, read.ModRevision, oldestAllowed)
	}
	isUnchanged := etcd.Compare(etcd.ModRevision(key), "=", read.ModRevision)
	put := etcd.OpPut(key, stamped(read.Value, object, read.Version+1))
	response := must(client.Txn(ctx).If(isUnchanged).Then(put).Else(etcd.OpGet(key)).Commit())
	if response.Succeeded {
		acknowledged[object].Store(response.Header.Revision)
		return true
	}
	current := response.Responses[0].GetResponseRange().Kvs
	checkObjects(current, object, 1)
	if current[0].ModRevision <= read.ModRevision {
		log.Fatalf("the comparison of %s has failed without a conflict", key)
	}
	return false
}

func updates(count int) workload {
	return func(clients pool) ([]operation, func()) {
		var missingEvents atomic.Int64
		for _, client := range clients {
			follow(client, objectPrefix, currentRevision(client), func(*etcd.Event) { missingEvents.Add(-1) })
		}
		callers := clients.callers(count, func(client *etcd.Client) operation {
			return func() {
				if update(client, rand.N(objectCount)) {
					missingEvents.Add(int64(len(clients)))
				}
			}
		})
		return callers, func() {
			for start := time.Now(); missingEvents.Load() != 0; time.Sleep(10 * time.Millisecond) {
				if time.Since(start) > 30*time.Second {
					log.Fatalf("the watches lack %d events", missingEvents.Load())
				}
			}
		}
	}
}

func gets(clients pool) ([]operation, func()) {
	return clients.callers(48, func(client *etcd.Client) operation {
		return func() { readObject(client, rand.N(objectCount)) }
	}), nil
}

func pages(clients pool) ([]operation, func()) {
	const pageSize = 500
	toTheEnd := etcd.WithRange(etcd.GetPrefixRangeEnd(objectPrefix))
	return clients.callers(3, func(client *etcd.Client) operation {
		return func() {
			first := pageSize * rand.N(objectCount/pageSize)
			page := must(client.Get(ctx, keyOf(first), toTheEnd, etcd.WithLimit(pageSize)))
			checkObjects(page.Kvs, first, pageSize)
			if page.Count != int64(objectCount-first) {
				log.Fatalf("the page from %s has the count %d", keyOf(first), page.Count)
			}
		}
	}), nil
}

func fanOut(clients pool) ([]operation, func()) {
	const watchers, prefix, valueBytes = 200, "/settings/", 500
	arrived := make(chan []byte, watchers)
	revision := currentRevision(clients[0])
	for range watchers {
		follow(newClient(), prefix, revision, func(event *etcd.Event) { arrived <- event.Kv.Value })
	}
	publish := func() {
		value := string(randomLetters(valueBytes))
		must(clients[0].Put(ctx, prefix+"current", value))
		for range watchers {
			if string(<-arrived) != value {
				log.Fatal("a watcher has got a wrong value")
			}
		}
	}
	return []operation{publish}, nil
}

func locks(clients pool) ([]operation, func()) {
	name := "/locks/" + string(randomLetters(8))
	var sessions []*concurrency.Session
	// The previous holder's key is deleted before the next caller gets the lock, so each holder sees a higher revision.
	var lastRevision atomic.Int64
	callers := clients.callers(9, func(client *etcd.Client) operation {
		session := must(concurrency.NewSession(client))
		sessions = append(sessions, session)
		mutex := concurrency.NewMutex(session, name)
		return func() {
			check(mutex.Lock(ctx))
			revision := mutex.Header().Revision
			if previous := lastRevision.Swap(revision); previous >= revision {
				log.Fatalf("the lock was acquired at revision %d after revision %d", revision, previous)
			}
			check(mutex.Unlock(ctx))
		}
	})
	return callers, func() {
		for _, session := range sessions {
			check(session.Close())
		}
	}
}

func renewals(clients pool) ([]operation, func()) {
	const ttlSeconds = 600
	var granted []etcd.LeaseID
	callers := clients.callers(48, func(client *etcd.Client) operation {
		id := must(client.Grant(ctx, ttlSeconds)).ID
		granted = append(granted, id)
		return func() {
			if renewed := must(client.KeepAliveOnce(ctx, id)); renewed.ID != id || renewed.TTL != ttlSeconds {
				log.Fatalf("the renewal of lease %x has returned lease %x with %d s", id, renewed.ID, renewed.TTL)
			}
		}
	})
	return callers, func() {
		for _, id := range granted {
			must(clients[0].Revoke(ctx, id))
		}
	}
}

func connects(clients pool) ([]operation, func()) {
	return clients.callers(8, func(*etcd.Client) operation {
		return func() {
			visitor := newClient()
			defer visitor.Close()
			readObject(visitor, 0)
		}
	}), nil
}
