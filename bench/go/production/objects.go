package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	etcd "go.etcd.io/etcd/client/v3"
)

const objectPrefix, objectCount, objectBytes = "/registry/pods/", 5000, 3000

func keyOf(object int) string { return fmt.Sprintf("%s%05d", objectPrefix, object) }

func randomLetters(length int) []byte {
	const alphabet = "abcdefghijklmnopqrstuvwxyz"
	var value []byte
	for range length {
		value = append(value, alphabet[rand.N(len(alphabet))])
	}
	return value
}

// A value begins with the number of its object and its version, so a reader notices a wrong value or a lost update.
func stampOf(object int, version int64) uint64 { return uint64(object)<<32 | uint64(version) }

// stamped overwrites the start of the value.
func stamped(value []byte, object int, version int64) string {
	binary.BigEndian.PutUint64(value, stampOf(object, version))
	return string(value)
}

// checkObjects expects `count` consecutive objects.
func checkObjects(pairs []*mvccpb.KeyValue, first, count int) {
	if len(pairs) != count {
		log.Fatalf("a read from %s has returned %d objects instead of %d", keyOf(first), len(pairs), count)
	}
	for i, pair := range pairs {
		if len(pair.Value) != objectBytes || binary.BigEndian.Uint64(pair.Value) != stampOf(first+i, pair.Version) {
			log.Fatalf("version %d of %s has a wrong value", pair.Version, keyOf(first+i))
		}
	}
}

func readObject(client *etcd.Client, object int) *mvccpb.KeyValue {
	pairs := must(client.Get(ctx, keyOf(object))).Kvs
	checkObjects(pairs, object, 1)
	return pairs[0]
}

// createObjects does nothing if an earlier turn has created them.
func createObjects(client *etcd.Client) {
	const putsPerTxn = 100
	if must(client.Get(ctx, keyOf(0))).Count > 0 {
		return
	}
	puts := make([]etcd.Op, objectCount)
	for object := range puts {
		puts[object] = etcd.OpPut(keyOf(object), stamped(randomLetters(objectBytes), object, 1))
	}
	for batch := range slices.Chunk(puts, putsPerTxn) {
		must(client.Txn(ctx).Then(batch...).Commit())
	}
}
