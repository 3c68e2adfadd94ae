package conformance

import (
	"context"
	"fmt"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

const patience = 30 * time.Second

// connect returns a client that sends its calls to the members in turn, as the client of kube-apiserver does.
func connect(t *testing.T, endpoints []string, options ...grpc.DialOption) *kubernetes.Client {
	client, err := kubernetes.New(clientv3.Config{Endpoints: endpoints, DialTimeout: patience, DialOptions: options})
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	require.NoError(t, reachAll(t.Context(), client))
	return client
}

// reachAll returns when each member has answered a linearizable read. The client is then connected to all members, and they
// have applied all earlier writes.
func reachAll(ctx context.Context, client *kubernetes.Client) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for seen := map[uint64]bool{}; len(seen) < len(client.Endpoints()); {
		response, err := client.KV.Get(ctx, "probe")
		if err != nil {
			return fmt.Errorf("only %d members have answered: %w", len(seen), err)
		}
		seen[response.Header.MemberId] = true
	}
	return nil
}

// callCounter counts the calls of a client by method and by the address that gRPC has sent them to.
type callCounter struct {
	mutex  sync.Mutex
	counts map[string]int
}

// connectCounting is like connect. At the end of the test, it prints lines "calls METHOD ADDRESS COUNT" for verdict.ts.
func connectCounting(t *testing.T, endpoints []string) *kubernetes.Client {
	counter := &callCounter{counts: map[string]int{}}
	client := connect(t, endpoints, grpc.WithStatsHandler(counter))
	// The probes of connect are not calls of the test.
	counter.take()
	t.Cleanup(func() {
		for target, count := range counter.take() {
			fmt.Println("calls", target, count)
		}
	})
	return client
}

func (c *callCounter) take() map[string]int {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	counts := c.counts
	c.counts = map[string]int{}
	return counts
}

func (c *callCounter) HandleRPC(_ context.Context, event stats.RPCStats) {
	if header, ok := event.(*stats.OutHeader); ok {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		c.counts[path.Base(header.FullMethod)+" "+header.RemoteAddr.String()]++
	}
}

func (*callCounter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*callCounter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*callCounter) HandleConn(context.Context, stats.ConnStats)                       {}
