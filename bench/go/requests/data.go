package main

import (
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
)

const keyPrefix, keyCount, valueBytes = "/keys/", 50_000, 200

// A row may write any key with this prefix.
const scratch = "/scratch/"

const password = "benchmark"

type pair struct{ key, value []byte }

func newRandom(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(job.Seed, stream)) }

func letters(random *rand.Rand, length int) []byte {
	text := make([]byte, length)
	for i := range text {
		text[i] = 'a' + byte(random.IntN(26))
	}
	return text
}

// drawPairs returns the same sorted pairs in each process. The sizes of the values differ by up to a quarter from `size`.
func drawPairs(prefix string, count, size int) []pair {
	random := newRandom(uint64(count * size))
	pairs := make([]pair, count)
	for i := range pairs {
		key := fmt.Appendf(nil, "%s%05d-%s", prefix, i, letters(random, 4+random.IntN(24)))
		pairs[i] = pair{key, letters(random, size*3/4+random.IntN(size/2))}
	}
	return pairs
}

var keys = sync.OnceValue(func() []pair { return drawPairs(keyPrefix, keyCount, valueBytes) })
var blobs = sync.OnceValue(func() []pair { return drawPairs("/blobs/", 30, 1_000_000) })

func endOf(prefix string) []byte { return []byte(etcd.GetPrefixRangeEnd(prefix)) }

func checkPairs(found []*mvccpb.KeyValue, wanted []pair) {
	expect("number of keys", len(found), len(wanted))
	for i, one := range found {
		if !bytes.Equal(one.Key, wanted[i].key) || !bytes.Equal(one.Value, wanted[i].value) {
			log.Fatalf("wrong key or value in the place of %s", wanted[i].key)
		}
	}
}

// store returns the revision of its last transaction.
func store(client *etcd.Client, pairs []pair, options ...etcd.OpOption) (revision int64) {
	putsPerTxn := min(100, 1+500_000/len(pairs[0].value))
	for batch := range slices.Chunk(pairs, putsPerTxn) {
		var puts []etcd.Op
		for _, one := range batch {
			puts = append(puts, etcd.OpPut(string(one.key), string(one.value), options...))
		}
		revision = must(client.Txn(ctx).Then(puts...).Commit()).Header.Revision
	}
	return revision
}

// userName is empty without authentication. The rows for keys have a user whose permissions must be checked.
func userName() string {
	if job.Setting != "login" {
		return ""
	}
	if strings.Contains(job.Row, "/login-") {
		return "app"
	}
	return "root"
}

// fill creates the data of the setting in a new cluster.
func fill() {
	client := connect(job.Endpoints, "")
	if job.Setting == "production" {
		store(client, objects())
		return
	}
	store(client, keys())
	if job.Setting == "large" {
		store(client, blobs())
	}
	if job.Setting == "login" {
		for _, name := range []string{"root", "app"} {
			must(client.RoleAdd(ctx, name))
			must(client.UserAdd(ctx, name, password))
			must(client.UserGrantRole(ctx, name, name))
		}
		must(client.RoleGrantPermission(ctx, "app", keyPrefix, string(endOf(keyPrefix)), etcd.PermissionType(etcd.PermReadWrite)))
		must(client.AuthEnable(ctx))
	}
}

// awaitMembers returns when all members have applied the earlier writes. etcd reads its leases without waiting for that.
func awaitMembers() {
	for endpoint := range slices.Chunk(job.Endpoints, 1) {
		client := connect(endpoint, userName())
		must(client.Get(ctx, keyPrefix))
		client.Close()
	}
}

// reset removes the leases, the keys and the history that a row has left.
func reset() {
	awaitMembers()
	client := newClient()
	leases := must(client.Leases(ctx)).Leases
	var running sync.WaitGroup
	for _, lease := range leases {
		running.Go(func() {
			// The client repeats the call after a timeout.
			if _, err := client.Revoke(ctx, lease.ID); err != rpctypes.ErrLeaseNotFound {
				check(err)
			}
		})
	}
	running.Wait()
	revision := must(client.Delete(ctx, scratch, etcd.WithPrefix())).Header.Revision
	// The revision is already compacted if the row has written nothing.
	if _, err := client.Compact(ctx, revision, etcd.WithCompactPhysical()); err != rpctypes.ErrCompacted {
		check(err)
	}
}
