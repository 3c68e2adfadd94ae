package main

import (
	"crypto/tls"
	"math"
	"math/rand/v2"
	"path/filepath"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/tlsutil"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

type operation func()

// api has all methods of etcd's API, through gRPC or JSON.
type api struct {
	pb.KVClient
	pb.WatchClient
	pb.LeaseClient
	pb.ClusterClient
	pb.MaintenanceClient
	pb.AuthClient
	v3lockpb.LockClient
	v3electionpb.ElectionClient
}

// A caller waits for the end of an operation before it starts the next.
type caller struct {
	api
	number int
	via    string
	// Prepares and checks through gRPC, also in rows for other protocols.
	client *etcd.Client
	random *rand.Rand

	operate operation
	// Makes the last checks of a turn, whose time includes them.
	finishTurn func()
}

var clients = sync.OnceValue(func() []*etcd.Client { return []*etcd.Client{newClient(), newClient(), newClient()} })

// newCallers divides the callers evenly among the clients.
func newCallers(via string, count int) (callers []*caller) {
	for number := range count {
		c := &caller{number: number, via: via, client: clients()[number%len(clients())], finishTurn: func() {}}
		c.random = newRandom(uint64(number))
		if via == "json" {
			c.api = apiOf(newGateway(job.HTTPEndpoints...))
		} else {
			c.api = apiOf(c.client.ActiveConnection())
		}
		callers = append(callers, c)
	}
	return callers
}

func apiOf(connection grpc.ClientConnInterface) api {
	return api{
		pb.NewKVClient(connection),
		pb.NewWatchClient(connection),
		pb.NewLeaseClient(connection),
		pb.NewClusterClient(connection),
		pb.NewMaintenanceClient(connection),
		pb.NewAuthClient(connection),
		v3lockpb.NewLockClient(connection),
		v3electionpb.NewElectionClient(connection),
	}
}

// only returns an API that has a new connection to one member.
func (c *caller) only(member int) (api, func()) {
	if c.via == "json" {
		connection := newGateway(job.HTTPEndpoints[member])
		return apiOf(connection), connection.client.CloseIdleConnections
	}
	client := connect(job.Endpoints[member:member+1], "")
	return apiOf(client.ActiveConnection()), func() { client.Close() }
}

// A client connects to all members, and sends its calls to them in turn.
func newClient() *etcd.Client { return connect(job.Endpoints, userName()) }

func connect(endpoints []string, user string) *etcd.Client {
	// The client passes these options only to the calls of its own methods.
	options := grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	config := etcd.Config{Endpoints: endpoints, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{options}}
	if user != "" {
		config.Username, config.Password = user, password
	}
	if job.Setting == "production" {
		config.TLS = mutualTLS()
	}
	return must(etcd.New(config))
}

var mutualTLS = sync.OnceValue(func() *tls.Config {
	path := func(file string) string { return filepath.Join(job.Certificates, file) }
	return &tls.Config{
		RootCAs:      must(tlsutil.NewCertPool([]string{path("ca.crt")})),
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(path("client.crt"), path("client.key")))},
	}
})
