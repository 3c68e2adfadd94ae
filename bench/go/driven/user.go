package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// How often a stream is opened until the client's rotation gives it to the wanted member.
const placements = 500
const placementPause = 20 * time.Millisecond

type settings struct {
	Endpoints                            []string
	AuthorityFile, Key, QuietKey, HomeID string
	TTLSeconds, TimeoutMs                int64
}

// A user has its own client. It repeats nothing beyond what that client repeats by itself.
type user struct {
	settings
	id     int
	client *etcd.Client
	lease  etcd.LeaseID
}

type watch struct {
	watcher etcd.Watcher
	changes etcd.WatchChan
	// The revision at which the watch was created.
	revision int64
}

func pairOf(kv *mvccpb.KeyValue) object {
	return object{"value": string(kv.Value), "createRevision": kv.CreateRevision, "modRevision": kv.ModRevision, "version": kv.Version}
}

func open(id int, given settings) (*user, error) {
	config := etcd.Config{Endpoints: given.Endpoints, DialTimeout: 30 * time.Second, Logger: zap.NewNop()}
	if given.AuthorityFile != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: given.AuthorityFile}.ClientConfig())
	}
	client, err := etcd.New(config)
	if err != nil {
		return nil, err
	}
	u := &user{settings: given, id: id, client: client}
	if err := u.startWatches(); err != nil {
		return nil, err
	}
	return u, u.holdLease()
}

func (u *user) isHome(member uint64) bool {
	return len(u.Endpoints) == 1 || fmt.Sprint(member) == u.HomeID
}

func (u *user) reportLoss(what, reason string) {
	report(object{"kind": "lost", "user": u.id, "what": what, "reason": reason})
}

func (u *user) reportChange(name string, pair object) {
	report(object{"kind": "change", "user": u.id, "watch": name, "pair": pair})
}

func (u *user) watchAtHome(ctx context.Context) (watch, error) {
	for range placements {
		watcher := etcd.NewWatcher(u.client)
		changes := watcher.Watch(ctx, u.Key, etcd.WithCreatedNotify())
		created := <-changes
		if !created.Created {
			return watch{}, fmt.Errorf("the busy watch was not created: %v", created.Err())
		}
		if u.isHome(created.Header.MemberId) {
			return watch{watcher, changes, created.Header.Revision}, nil
		}
		watcher.Close()
		time.Sleep(placementPause)
	}
	return watch{}, errors.New("no watch reached the wanted member")
}

// Returns the changes after a revision, and reports the end of the watch.
func (u *user) follow(name, variant string, changes etcd.WatchChan, after int64) <-chan object {
	pairs := make(chan object)
	go func() {
		var err error
		for response := range changes {
			err = response.Err()
			for _, event := range response.Events {
				if event.Kv.ModRevision > after {
					pairs <- pairOf(event.Kv)
				}
			}
		}
		u.reportLoss(name+" watch", fmt.Sprintf("%s: %v", variant, err))
	}()
	return pairs
}

func (u *user) startWatches() error {
	plain, err := u.watchAtHome(context.Background())
	if err != nil {
		return err
	}
	strict, err := u.watchAtHome(etcd.WithRequireLeader(context.Background()))
	if err != nil {
		return err
	}
	// The two plain watches share a stream, as they do in an ordinary program.
	quiet := plain.watcher.Watch(context.Background(), u.QuietKey, etcd.WithCreatedNotify())
	if created := <-quiet; !created.Created {
		return fmt.Errorf("the quiet watch was not created: %v", created.Err())
	}
	go func() {
		for pair := range u.follow("quiet", "plain", quiet, 0) {
			u.reportChange("quiet", pair)
		}
	}()
	// A change of the busy key counts when both of its watches have delivered it.
	go func() {
		after := max(plain.revision, strict.revision)
		strictPairs := u.follow("busy", "WithRequireLeader", strict.changes, after)
		for pair := range u.follow("busy", "plain", plain.changes, after) {
			if !maps.Equal(pair, <-strictPairs) {
				panic("the two watches of " + u.Key + " have different events")
			}
			u.reportChange("busy", pair)
		}
	}()
	return nil
}

func (u *user) holdLease() error {
	granted, err := u.client.Grant(context.Background(), u.TTLSeconds)
	if err != nil {
		return err
	}
	u.lease = granted.ID
	for range placements {
		lessor := etcd.NewLease(u.client)
		renewals, err := lessor.KeepAlive(context.Background(), u.lease)
		if err != nil {
			return err
		}
		if first := <-renewals; first != nil && u.isHome(first.MemberId) {
			go func() {
				for range renewals {
				}
				u.reportLoss("lease", "the channel of KeepAlive was closed")
			}()
			return nil
		}
		lessor.Close()
	}
	return errors.New("no renewal reached the wanted member")
}

func (u *user) call(kind, value string) (object, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(u.TimeoutMs)*time.Millisecond)
	defer cancel()
	switch kind {
	case "put":
		response, err := u.client.Put(ctx, u.Key, value)
		if err != nil {
			return nil, err
		}
		return object{"revision": response.Header.Revision}, nil
	case "txn":
		response, err := u.client.Txn(ctx).Then(etcd.OpPut(u.Key, value)).Commit()
		if err != nil {
			return nil, err
		}
		return object{"revision": response.Header.Revision}, nil
	default:
		response, err := u.client.Get(ctx, u.Key)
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
