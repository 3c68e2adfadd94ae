package main

import (
	"log"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const sessionSeconds = 15

// The times are milliseconds since 1970, or 0 before the first occurrence.
type agent struct {
	readyAt, renewedAt atomic.Int64
	// The last change that the watch has delivered.
	revision, changedAt atomic.Int64
	isLost              atomic.Bool
}

func agentCommands(config etcd.Config) commands {
	agents := make([]agent, job.Agents)
	var lateness durations
	return commands{
		"start": func() fields {
			startedAt := time.Now()
			for i := range agents {
				// The timers are spread evenly over a second.
				go tick(&lateness, startedAt.Add(time.Duration(i)*time.Second/time.Duration(len(agents))))
				go agents[i].run(config)
			}
			return fields{"at": startedAt.UnixMilli()}
		},
		"status": func() fields { return statusOf(agents) },
		"report": func() fields { return fields{"lateness": lateness.takeSpread()} },
	}
}

func tick(lateness *durations, first time.Time) {
	for due := first; ; due = due.Add(time.Second) {
		lateness.sleepUntil(due)
	}
}

func (a *agent) run(config etcd.Config) {
	client := must(etcd.New(config))
	go a.followRenewals(openSession(client))
	for response := range client.Watch(ctx, changeKey, etcd.WithCreatedNotify()) {
		check(response.Err())
		if response.Created {
			a.readyAt.CompareAndSwap(0, time.Now().UnixMilli())
		}
		for _, event := range response.Events {
			// statusOf reads these in the opposite order, so it never sees the new revision with the old time.
			a.changedAt.Store(time.Now().UnixMilli())
			a.revision.Store(event.Kv.ModRevision)
		}
	}
	log.Fatal("a watch has ended")
}

// An overloaded member may refuse the lease. The agent tries again, and its delay is part of the result.
func openSession(client *etcd.Client) *concurrency.Session {
	for ; ; time.Sleep(time.Second) {
		if session, err := concurrency.NewSession(client, concurrency.WithTTL(sessionSeconds)); err == nil {
			return session
		}
	}
}

// A second channel for the session's lease gets the same responses, and causes no further requests.
func (a *agent) followRenewals(session *concurrency.Session) {
	renewals := must(session.Client().KeepAlive(ctx, session.Lease()))
	go func() {
		for range renewals {
			a.renewedAt.Store(time.Now().UnixMilli())
		}
	}()
	<-session.Done()
	a.isLost.Store(true)
}

func statusOf(agents []agent) fields {
	var ready, lost, readyAt, changedAt int64
	revision, renewedAt := agents[0].revision.Load(), time.Now().UnixMilli()
	for i := range agents {
		a := &agents[i]
		if at := a.readyAt.Load(); at != 0 {
			ready++
			readyAt = max(readyAt, at)
		}
		revision = min(revision, a.revision.Load())
		changedAt = max(changedAt, a.changedAt.Load())
		if a.isLost.Load() {
			lost++
		} else {
			renewedAt = min(renewedAt, a.renewedAt.Load())
		}
	}
	return fields{"ready": ready, "readyAt": readyAt, "lost": lost, "renewedAt": renewedAt, "revision": revision, "changedAt": changedAt}
}
