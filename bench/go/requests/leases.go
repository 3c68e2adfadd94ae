// Workloads for leases, and for the locks and elections that build on them.

package main

import (
	"bytes"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	election "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lock "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// No lease expires during a row.
const ttlSeconds = 3600

func (c *caller) grant() int64 { return int64(must(c.client.Grant(ctx, ttlSeconds)).ID) }

func leases(c *caller) operation {
	own := c.ownPair()
	return func() {
		id := must(c.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttlSeconds})).ID
		put := must(c.Put(ctx, &pb.PutRequest{Key: own.key, Value: own.value, Lease: id, PrevKv: true}))
		expect("key of a revoked lease", put.PrevKv, nil)
		must(c.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id}))
	}
}

func keepAlives(c *caller) operation {
	id, stream := c.grant(), must(c.LeaseKeepAlive(ctx))
	return func() {
		check(stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		renewed := must(stream.Recv())
		expect("renewed lease and its time", [2]int64{renewed.ID, renewed.TTL}, [2]int64{id, ttlSeconds})
	}
}

func timesToLive(keyCount int) workload {
	return func(c *caller) operation {
		id := c.grant()
		if keyCount > 0 {
			store(c.client, drawPairs(c.ownPrefix(), keyCount, valueBytes), etcd.WithLease(etcd.LeaseID(id)))
		}
		awaitMembers()
		return func() {
			lease := must(c.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: keyCount > 0}))
			expect("lease and its granted time", [2]int64{lease.ID, lease.GrantedTTL}, [2]int64{id, ttlSeconds})
			expect("life of a lease", lease.TTL > ttlSeconds/2 && lease.TTL <= ttlSeconds+60, true)
			expect("number of a lease's keys", len(lease.Keys), keyCount)
		}
	}
}

func leaseLists(c *caller) operation {
	const count = 1000
	if c.number == 0 {
		var running sync.WaitGroup
		for range count {
			running.Go(func() { c.grant() })
		}
		running.Wait()
		awaitMembers()
	}
	return func() {
		expect("number of leases", len(must(c.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})).Leases), count)
	}
}

func freeLocks(c *caller) operation {
	request := &lock.LockRequest{Name: []byte(c.ownPrefix()), Lease: c.grant()}
	return func() {
		held := must(c.Lock(ctx, request))
		expect("prefix of a lock's key", bytes.HasPrefix(held.Key, request.Name), true)
		released := must(c.Unlock(ctx, &lock.UnlockRequest{Key: held.Key}))
		expect("deletion of a lock's key", released.Header.Revision > held.Header.Revision, true)
	}
}

func elections(c *caller) operation {
	name, lease := []byte(c.ownPrefix()), c.grant()
	// An operation does not wait for its observer, because etcd would then wait for the timer of its watches.
	observe := sync.OnceFunc(func() {
		observer := c.api
		if c.via == "json" {
			observer = apiOf(newGateway(job.HTTPEndpoints...))
		}
		stream := must(observer.Observe(ctx, &election.LeaderRequest{Name: name}))
		go func() {
			for {
				expect("lease of an observed leader", must(stream.Recv()).Kv.Lease, lease)
			}
		}()
	})
	return func() {
		value := c.pick(keys()).value
		leader := must(c.Campaign(ctx, &election.CampaignRequest{Name: name, Lease: lease})).Leader
		observe()
		must(c.Proclaim(ctx, &election.ProclaimRequest{Leader: leader, Value: value}))
		expect("value of a leader", string(must(c.Leader(ctx, &election.LeaderRequest{Name: name})).Kv.Value), string(value))
		must(c.Resign(ctx, &election.ResignRequest{Leader: leader}))
	}
}
