// The production workloads, which use the methods of etcd's client.

package main

import (
	"log"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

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

var missingEvents atomic.Int64

func updates(c *caller) operation {
	if c.number == 0 {
		for _, client := range clients() {
			follow(client, objectPrefix, currentRevision(client), func(*etcd.Event) { missingEvents.Add(-1) })
		}
	}
	// Events that are still on their way belong to the work of the turn.
	c.finishTurn = func() {
		for start := time.Now(); missingEvents.Load() != 0; time.Sleep(5 * time.Millisecond) {
			if time.Since(start) > 30*time.Second {
				log.Fatalf("the watches lack %d events", missingEvents.Load())
			}
		}
	}
	return func() {
		if update(c.client, c.random.IntN(objectCount)) {
			missingEvents.Add(int64(len(clients())))
		}
	}
}

func objectReads(c *caller) operation {
	return func() { readObject(c.client, c.random.IntN(objectCount)) }
}

func pages(c *caller) operation {
	const pageSize = 500
	toTheEnd := etcd.WithRange(etcd.GetPrefixRangeEnd(objectPrefix))
	return func() {
		first := pageSize * c.random.IntN(objectCount/pageSize)
		page := must(c.client.Get(ctx, keyOf(first), toTheEnd, etcd.WithLimit(pageSize)))
		checkObjects(page.Kvs, first, pageSize)
		expect("count of a page", page.Count, int64(objectCount-first))
	}
}

func fanOut(c *caller) operation {
	const watchers, valueBytes = 200, 500
	arrived := make(chan []byte, watchers)
	revision := currentRevision(c.client)
	for range watchers {
		follow(newClient(), scratch, revision, func(event *etcd.Event) { arrived <- event.Kv.Value })
	}
	return func() {
		value := string(letters(c.random, valueBytes))
		must(c.client.Put(ctx, scratch+"current", value))
		for range watchers {
			expect("value of an event", string(<-arrived), value)
		}
	}
}

// The previous holder's key is deleted before the next caller gets the lock, so each holder sees a higher revision.
var lastHolderRevision atomic.Int64

func sharedLocks(c *caller) operation {
	mutex := concurrency.NewMutex(must(concurrency.NewSession(c.client, concurrency.WithTTL(ttlSeconds))), scratch+"lock")
	return func() {
		check(mutex.Lock(ctx))
		revision := mutex.Header().Revision
		if previous := lastHolderRevision.Swap(revision); previous >= revision {
			log.Fatalf("the lock was acquired at revision %d after revision %d", revision, previous)
		}
		check(mutex.Unlock(ctx))
	}
}

func renewals(c *caller) operation {
	id := etcd.LeaseID(c.grant())
	return func() {
		if renewed := must(c.client.KeepAliveOnce(ctx, id)); renewed.ID != id || renewed.TTL != ttlSeconds {
			log.Fatalf("the renewal of lease %x has returned lease %x with %d s", id, renewed.ID, renewed.TTL)
		}
	}
}

func connects(*caller) operation {
	return func() {
		visitor := newClient()
		defer visitor.Close()
		readObject(visitor, 0)
	}
}
