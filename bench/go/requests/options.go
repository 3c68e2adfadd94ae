// Workloads for the less usual options of reads and writes.

package main

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func (c *caller) revision() int64 { return must(c.client.Get(ctx, keyPrefix)).Header.Revision }

// someKeys returns neighbouring keys, and the request for them.
func (c *caller) someKeys(count int) ([]pair, *pb.RangeRequest) {
	wanted := keys()[c.random.IntN(keyCount-count+1):][:count]
	return wanted, &pb.RangeRequest{Key: wanted[0].key, RangeEnd: slices.Concat(wanted[count-1].key, []byte{0})}
}

func pastGets(c *caller) operation {
	pairs := drawPairs(c.ownPrefix(), 1000, valueBytes)
	revision := store(c.client, pairs)
	must(c.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(c.ownPrefix()), RangeEnd: endOf(c.ownPrefix())}))
	return func() {
		one := c.pick(pairs)
		checkPairs(must(c.Range(ctx, &pb.RangeRequest{Key: one.key, Revision: revision})).Kvs, []pair{one})
	}
}

func readTxns(c *caller) operation {
	return func() {
		var wanted [5]pair
		request := &pb.TxnRequest{}
		for i := range wanted {
			wanted[i] = c.pick(keys())
			read := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: wanted[i].key}}
			request.Success = append(request.Success, &pb.RequestOp{Request: read})
		}
		var found []*mvccpb.KeyValue
		for _, response := range must(c.Txn(ctx, request)).Responses {
			found = append(found, response.GetResponseRange().Kvs...)
		}
		checkPairs(found, wanted[:])
	}
}

func lastKeys(c *caller) operation {
	return func() {
		wanted, request := c.someKeys(50)
		request.Limit, request.SortOrder = 1, pb.RangeRequest_DESCEND
		checkPairs(must(c.Range(ctx, request)).Kvs, wanted[49:])
	}
}

func changedKeys(c *caller) operation {
	revision := c.revision()
	return func() {
		_, request := c.someKeys(5000)
		request.MinModRevision = revision + 1
		checkPairs(must(c.Range(ctx, request)).Kvs, nil)
	}
}

func exchanges(c *caller) operation {
	return func() {
		one := c.pick(keys())
		response := must(c.Put(ctx, &pb.PutRequest{Key: one.key, Value: one.value, PrevKv: true}))
		checkPairs([]*mvccpb.KeyValue{response.PrevKv}, []pair{one})
		expect("age of a previous value", response.PrevKv.ModRevision < response.Header.Revision, true)
	}
}

func touches(c *caller) operation {
	var last pair
	var revision int64
	c.finishTurn = func() { checkPairs(must(c.client.Get(ctx, string(last.key))).Kvs, []pair{last}) }
	return func() {
		last = c.pick(keys())
		previous := revision
		revision = must(c.Put(ctx, &pb.PutRequest{Key: last.key, IgnoreValue: true})).Header.Revision
		expect("growth of the revision", revision > previous, true)
	}
}
