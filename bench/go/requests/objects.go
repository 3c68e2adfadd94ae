package main

import (
	"encoding/binary"
	"fmt"
	"log"

	"go.etcd.io/etcd/api/v3/mvccpb"
	etcd "go.etcd.io/etcd/client/v3"
)

const objectPrefix, objectCount, objectBytes = "/registry/pods/", 5000, 3000

func keyOf(object int) string { return fmt.Sprintf("%s%05d", objectPrefix, object) }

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

func objects() []pair {
	random, pairs := newRandom(objectCount), make([]pair, objectCount)
	for object := range pairs {
		pairs[object] = pair{[]byte(keyOf(object)), []byte(stamped(letters(random, objectBytes), object, 1))}
	}
	return pairs
}
