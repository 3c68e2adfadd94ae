package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const probeTimeout, requestTimeout = 2 * time.Second, 40 * time.Second
const bucket = "bench"

type connection interface {
	put(key string, value []byte) error
	close()
}

type protocol struct {
	isLeader func(endpoint string) (bool, error)
	connect  func(endpoint string) (connection, error)
}

var protocols = map[string]protocol{
	"etcd":      {isEtcdLeader, connectEtcd},
	"zookeeper": {isZooKeeperLeader, connectZooKeeper},
	"nats":      {isNatsLeader, connectNats},
}

type etcdConnection struct{ *etcd.Client }

func connectEtcd(endpoint string) (connection, error) {
	client, err := etcd.New(etcd.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	if err == nil {
		_, err = client.Get(context.Background(), "connected", etcd.WithSerializable())
	}
	return etcdConnection{client}, err
}

func isEtcdLeader(endpoint string) (bool, error) {
	client, err := etcd.New(etcd.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	if err != nil {
		return false, err
	}
	defer client.Close()
	limited, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	status, err := client.Status(limited, endpoint)
	return err == nil && status.Leader == status.Header.MemberId, err
}

func (c etcdConnection) close() { c.Close() }

func (c etcdConnection) put(key string, value []byte) error {
	_, err := c.Put(context.Background(), key, string(value))
	return err
}

type zooKeeperConnection struct{ *zk.Conn }

func connectZooKeeper(endpoint string) (connection, error) {
	session, _, err := zk.Connect([]string{endpoint}, requestTimeout, zk.WithLogInfo(false))
	if err == nil {
		_, _, err = session.Exists("/")
	}
	return zooKeeperConnection{session}, err
}

func isZooKeeperLeader(endpoint string) (bool, error) {
	socket, err := net.DialTimeout("tcp", endpoint, probeTimeout)
	if err != nil {
		return false, err
	}
	defer socket.Close()
	socket.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := io.WriteString(socket, "srvr"); err != nil {
		return false, err
	}
	status, err := io.ReadAll(socket)
	if err == nil && !bytes.Contains(status, []byte("Mode: ")) {
		err = errors.New(string(status))
	}
	return bytes.Contains(status, []byte("Mode: leader")), err
}

func (c zooKeeperConnection) close() { c.Close() }

func (c zooKeeperConnection) put(key string, value []byte) error {
	const anyVersion = -1
	if _, err := c.Set(key, value, anyVersion); !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	_, err := c.Create(key, value, zk.FlagPersistent, zk.WorldACL(zk.PermAll))
	return err
}

type natsConnection struct {
	socket *nats.Conn
	values jetstream.KeyValue
}

// openBucket creates the bucket if it does not exist. The caller closes the connection, also after an error.
func openBucket(endpoint string, timeout time.Duration) (c natsConnection, err error) {
	if c.socket, err = nats.Connect(endpoint, nats.NoReconnect()); err != nil {
		return c, err
	}
	streams, err := jetstream.New(c.socket, jetstream.WithDefaultTimeout(timeout))
	if err != nil {
		return c, err
	}
	c.values, err = streams.KeyValue(context.Background(), bucket)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		config := jetstream.KeyValueConfig{Bucket: bucket, Replicas: 3, Storage: jetstream.FileStorage}
		c.values, err = streams.CreateKeyValue(context.Background(), config)
	}
	return c, err
}

func connectNats(endpoint string) (connection, error) { return openBucket(endpoint, requestTimeout) }

// isNatsLeader asks for the leader of the bucket's stream, which need not be the leader of the cluster.
func isNatsLeader(endpoint string) (bool, error) {
	c, err := openBucket(endpoint, probeTimeout)
	defer c.close()
	if err != nil {
		return false, err
	}
	status, err := c.values.Status(context.Background())
	if err != nil {
		return false, err
	}
	return status.(*jetstream.KeyValueBucketStatus).StreamInfo().Cluster.Leader == c.socket.ConnectedServerName(), nil
}

func (c natsConnection) close() { c.socket.Close() }

func (c natsConnection) put(key string, value []byte) error {
	_, err := c.values.Put(context.Background(), key, value)
	return err
}
