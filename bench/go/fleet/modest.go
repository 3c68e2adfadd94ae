package main

import (
	"context"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const modestKey, putInterval, putTimeout = "/fleet/modest", 50 * time.Millisecond, 5 * time.Second

// phase has the puts that have begun between two reports.
type phase struct {
	running   sync.WaitGroup
	latencies durations
	// The client's mutex guards this list.
	failures []string
}

type modestClient struct {
	client   *etcd.Client
	lateness durations
	mutex    sync.Mutex
	current  *phase
	// The highest term of all responses, and its value at the last report.
	term, reportedTerm uint64
}

func modestCommands(config etcd.Config) commands {
	m := &modestClient{client: must(etcd.New(config)), current: &phase{}}
	return commands{"start": m.start, "change": m.change, "report": m.report}
}

// start returns when the client is connected. The puts are sent at fixed times, however long the responses take.
func (m *modestClient) start() fields {
	m.term = must(m.client.Put(ctx, modestKey, "")).Header.RaftTerm
	m.reportedTerm = m.term
	go func() {
		for due := time.Now(); ; due = due.Add(putInterval) {
			m.lateness.sleepUntil(due)
			go m.put(modestKey)
		}
	}()
	return fields{}
}

// put returns the revision, or 0 if the put has failed. A failed put counts with the time until its failure.
func (m *modestClient) put(key string) int64 {
	m.mutex.Lock()
	phase := m.current
	phase.running.Add(1)
	m.mutex.Unlock()
	defer phase.running.Done()

	limited, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	since := time.Now()
	response, err := m.client.Put(limited, key, "")
	phase.latencies.add(time.Since(since))

	m.mutex.Lock()
	defer m.mutex.Unlock()
	if err != nil {
		phase.failures = append(phase.failures, err.Error())
		return 0
	}
	m.term = max(m.term, response.Header.RaftTerm)
	return response.Header.Revision
}

func (m *modestClient) change() fields {
	at := time.Now().UnixMilli()
	return fields{"at": at, "revision": m.put(changeKey)}
}

// report begins a new phase, and waits for the puts of the previous phase.
func (m *modestClient) report() fields {
	m.mutex.Lock()
	ended := m.current
	m.current = &phase{}
	m.mutex.Unlock()
	ended.running.Wait()

	m.mutex.Lock()
	defer m.mutex.Unlock()
	elections := m.term - m.reportedTerm
	m.reportedTerm = m.term
	return fields{
		"elections": elections,
		"failures":  append([]string{}, ended.failures...),
		"latency":   ended.latencies.takeSpread(),
		"lateness":  m.lateness.takeSpread(),
	}
}
