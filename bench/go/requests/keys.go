// Workloads that read, write and watch keys.

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	etcd "go.etcd.io/etcd/client/v3"
)

type workload = func(*caller) operation

func (c *caller) pick(pairs []pair) pair { return pairs[c.random.IntN(len(pairs))] }

// ownPrefix is used by no other caller.
func (c *caller) ownPrefix() string { return fmt.Sprintf("%s%d/", scratch, c.number) }

func (c *caller) ownPair() pair { return drawPairs(c.ownPrefix(), 1, valueBytes)[0] }

func scratchPairs(count, size int) func() []pair {
	return sync.OnceValue(func() []pair { return drawPairs(scratch, count, size) })
}

func rangeOf(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: endOf(prefix)}
}

func gets(source func() []pair, isSerializable bool) workload {
	return func(c *caller) operation {
		pairs := source()
		return func() {
			one := c.pick(pairs)
			checkPairs(must(c.Range(ctx, &pb.RangeRequest{Key: one.key, Serializable: isSerializable})).Kvs, []pair{one})
		}
	}
}

func lists(count int) workload {
	return func(c *caller) operation {
		return func() {
			wanted, request := c.someKeys(count)
			checkPairs(must(c.Range(ctx, request)).Kvs, wanted)
		}
	}
}

// readPages reads all pages at one revision. 0 stands for the revision of the first page.
func (c *caller) readPages(prefix string, revision int64) (found []*mvccpb.KeyValue) {
	request := rangeOf(prefix)
	request.Limit, request.Revision = 500, revision
	for {
		page := must(c.Range(ctx, request))
		found = append(found, page.Kvs...)
		if !page.More {
			return found
		}
		request.Key = slices.Concat(found[len(found)-1].Key, []byte{0})
		if request.Revision == 0 {
			request.Revision = page.Header.Revision
		}
	}
}

func pagedLists(c *caller) operation {
	return func() { checkPairs(c.readPages(keyPrefix, 0), keys()) }
}

func deletedLists(c *caller) operation {
	pairs := drawPairs(scratch, 20_000, valueBytes)
	revision := store(c.client, pairs)
	must(c.client.Delete(ctx, scratch, etcd.WithPrefix()))
	return func() { checkPairs(c.readPages(scratch, revision), pairs) }
}

// receiveAll returns at the end of the stream.
func receiveAll[T any](stream interface{ Recv() (T, error) }, use func(T)) {
	for {
		response, err := stream.Recv()
		if err == io.EOF {
			return
		}
		use(must(response, err))
	}
}

func streamedLists(c *caller) operation {
	return func() {
		var found []*mvccpb.KeyValue
		receiveAll(must(c.RangeStream(ctx, rangeOf(keyPrefix))), func(part *pb.RangeStreamResponse) {
			found = append(found, part.RangeResponse.Kvs...)
		})
		checkPairs(found, keys())
	}
}

func keyLists(c *caller) operation {
	request, wanted := rangeOf(keyPrefix), slices.Clone(keys())
	request.KeysOnly = true
	for i := range wanted {
		wanted[i].value = nil
	}
	return func() { checkPairs(must(c.Range(ctx, request)).Kvs, wanted) }
}

func sortedLists(c *caller) operation {
	request := rangeOf(keyPrefix)
	request.Limit, request.SortTarget, request.SortOrder = 10, pb.RangeRequest_VALUE, pb.RangeRequest_ASCEND
	sorted := slices.SortedFunc(slices.Values(keys()), func(a, b pair) int { return bytes.Compare(a.value, b.value) })
	return func() { checkPairs(must(c.Range(ctx, request)).Kvs, sorted[:request.Limit]) }
}

func counts(c *caller) operation {
	request := rangeOf(keyPrefix)
	request.CountOnly = true
	return func() { expect("count", must(c.Range(ctx, request)).Count, keyCount) }
}

func (c *caller) put(one pair) int64 {
	return must(c.Put(ctx, &pb.PutRequest{Key: one.key, Value: one.value})).Header.Revision
}

func puts(source func() []pair) workload {
	return func(c *caller) operation {
		pairs := source()
		var last pair
		var revision int64
		c.finishTurn = func() {
			found := must(c.client.Get(ctx, string(last.key), etcd.WithRev(revision))).Kvs
			checkPairs(found, []pair{last})
			expect("revision of a put", found[0].ModRevision, revision)
		}
		return func() {
			previous := revision
			last = c.pick(pairs)
			if revision = c.put(last); revision <= previous {
				log.Fatalf("a put has got revision %d after revision %d", revision, previous)
			}
		}
	}
}

func putsOf(pairs ...pair) (requests []*pb.RequestOp) {
	for _, one := range pairs {
		put := &pb.PutRequest{Key: one.key, Value: one.value}
		requests = append(requests, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	return requests
}

func swaps(c *caller) operation {
	own := c.ownPair()
	revision := c.put(own)
	return func() {
		found := must(c.Range(ctx, &pb.RangeRequest{Key: own.key})).Kvs
		checkPairs(found, []pair{own})
		expect("revision of a key", found[0].ModRevision, revision)
		own.value = c.pick(keys()).value
		isUnchanged := &pb.Compare{Key: own.key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
		response := must(c.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{isUnchanged}, Success: putsOf(own)}))
		expect("result of a comparison", response.Succeeded, true)
		revision = response.Header.Revision
	}
}

func deletions(count int) workload {
	return func(c *caller) operation {
		create := &pb.TxnRequest{Success: putsOf(drawPairs(c.ownPrefix(), count, valueBytes)...)}
		remove := &pb.DeleteRangeRequest{Key: []byte(c.ownPrefix()), RangeEnd: endOf(c.ownPrefix())}
		return func() {
			must(c.Txn(ctx, create))
			expect("number of deleted keys", must(c.DeleteRange(ctx, remove)).Deleted, int64(count))
		}
	}
}

func compactions(c *caller) operation {
	overwrite := &pb.TxnRequest{Success: putsOf(keys()[:100]...)}
	var revision int64
	c.finishTurn = func() {
		_, err := c.client.Get(ctx, keyPrefix, etcd.WithRev(revision-1))
		expect("error of an old read", fmt.Sprint(err), "etcdserver: mvcc: required revision has been compacted")
	}
	return func() {
		revision = must(c.Txn(ctx, overwrite)).Header.Revision
		must(c.Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true}))
	}
}

// watch returns when the watch exists.
func (c *caller) watch(until context.Context, prefix string, revision int64) pb.Watch_WatchClient {
	stream := must(c.Watch(until))
	create := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: endOf(prefix), StartRevision: revision}
	check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	expect("first response of a watch", must(stream.Recv()).Created, true)
	return stream
}

func expectEvents(stream pb.Watch_WatchClient, wanted []pair) (lastRevision int64) {
	var found []*mvccpb.KeyValue
	for len(found) < len(wanted) {
		response := must(stream.Recv())
		expect("cancellation of a watch", response.Canceled, false)
		for _, event := range response.Events {
			found = append(found, event.Kv)
		}
	}
	checkPairs(found, wanted)
	return found[len(found)-1].ModRevision
}

func watches(c *caller) operation {
	own, stream := c.ownPair(), c.watch(ctx, c.ownPrefix(), 0)
	return func() {
		own.value = c.pick(keys()).value
		revision := c.put(own)
		expect("revision of an event", expectEvents(stream, []pair{own}), revision)
	}
}

func pastWatches(c *caller) operation {
	first, pairs := currentRevision(c.client)+1, drawPairs(scratch, 10_000, valueBytes)
	last := store(c.client, pairs)
	return func() {
		until, cancel := context.WithCancel(ctx)
		defer cancel()
		expect("revision of the last event", expectEvents(c.watch(until, scratch, first), pairs), last)
	}
}
