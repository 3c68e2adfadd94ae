// Package secure connects to a cluster of bench/production/cluster.ts, whose members require certificates.
package secure

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Config reads ca.crt, NAME.crt and NAME.key. A client with this configuration sends its calls to all endpoints in turn.
func Config(endpoints []string, directory, name string) (etcd.Config, error) {
	authority, err := os.ReadFile(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return etcd.Config{}, err
	}
	own, err := tls.LoadX509KeyPair(filepath.Join(directory, name+".crt"), filepath.Join(directory, name+".key"))
	if err != nil {
		return etcd.Config{}, err
	}
	settings := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	settings.RootCAs.AppendCertsFromPEM(authority)
	return etcd.Config{Endpoints: endpoints, TLS: settings, Logger: zap.NewNop()}, nil
}
