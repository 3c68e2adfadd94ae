package conformance

import (
	"bytes"
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/apis/example/install"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/utils/clock"
)

const (
	keyPrefix   = "/pods/"
	valuePrefix = "stored:"
)

var pods = schema.GroupResource{Resource: "pods"}

// A fixture is Kubernetes' etcd3 store on a cluster, with the callbacks that the suite asks for.
type fixture struct {
	storage.Interface
	t *testing.T
	// The callbacks have a client of their own, so that their calls are not counted as calls of the store.
	helper      *kubernetes.Client
	lists       *suite.KubernetesRecorder
	reads       *suite.KVRecorder
	codec       runtime.Codec
	prefixer    *suite.PrefixTransformer
	transformer switchedTransformer
	setBroken   func(bool)
	compactions int64
}

func newFixture(t *testing.T, endpoints []string) *fixture {
	scheme := runtime.NewScheme()
	install.Install(scheme)
	client := connectCounting(t, endpoints)
	f := &fixture{
		t:        t,
		helper:   connect(t, endpoints),
		lists:    suite.NewKubernetesRecorder(client.Kubernetes),
		codec:    serializer.NewCodecFactory(scheme).LegacyCodec(examplev1.SchemeGroupVersion),
		prefixer: suite.NewPrefixTransformer([]byte(valuePrefix), false),
	}
	f.reads = suite.NewKVRecorder(client.KV, f.lists)
	client.KV, client.Kubernetes = f.reads, f.lists
	f.transformer.use(f.prefixer)
	decoder := &switchedDecoder{Decoder: etcd3.NewDefaultDecoder(f.codec, storage.APIObjectVersioner{})}
	f.setBroken = decoder.broken.Store

	// Without an interval, the compactor only observes compactions.
	compactor := etcd3.NewCompactor(f.helper.Client, 0, clock.RealClock{}, nil)
	t.Cleanup(compactor.Stop)
	store, err := etcd3.New(client, compactor, f.codec,
		func() runtime.Object { return new(example.Pod) },
		func() runtime.Object { return new(example.PodList) },
		"", keyPrefix, pods, &f.transformer, etcd3.NewDefaultLeaseManagerConfig(), decoder, storage.APIObjectVersioner{})
	require.NoError(t, err)
	t.Cleanup(store.Close)
	f.Interface = store
	return f
}

// arguments returns one value for each type of parameter that the functions of the suite have, except bool.
func (f *fixture) arguments() []any {
	return []any{
		f.t.Context(), f.t, f, f.lists, f.codec, f.prefixer, f.setBroken, corruptionError(f.t.Context()),
		suite.KeyValidation(f.checkStored),
		suite.CallsValidation(f.checkReads),
		suite.Compaction(f.compact),
		suite.IncreaseRVFunc(f.raiseRevision),
	}
}

func (f *fixture) UpdateTransformer(modify suite.TransformerModifier) func() {
	return f.transformer.use(modify(*f.transformer.current.Load()))
}

func (f *fixture) UpdatePrefixTransformer(modify suite.PrefixTransformerModifier) func() {
	return f.transformer.use(modify(suite.NewPrefixTransformer([]byte(valuePrefix), false)))
}

// checkStored checks that the key holds a pod, without the fields that the store must not write.
func (f *fixture) checkStored(ctx context.Context, t *testing.T, key string) {
	response, err := f.helper.KV.Get(ctx, key)
	require.NoError(t, err)
	require.Len(t, response.Kvs, 1)
	encoded, found := bytes.CutPrefix(response.Kvs[0].Value, []byte(valuePrefix))
	require.True(t, found, "the value lacks its prefix: %q", encoded)
	var pod example.Pod
	require.NoError(t, runtime.DecodeInto(f.codec, encoded, &pod))
	require.Empty(t, pod.ResourceVersion)
	require.Empty(t, pod.SelfLink)
}

// checkReads checks the work of one list. The store doubles its limit after each page that does not complete the list.
func (f *fixture) checkReads(t *testing.T, limit, objects uint64) {
	pages := uint64(1)
	for limit > 0 && limit*(1<<pages-1) < objects {
		pages++
	}
	require.Equal(t, objects, f.prefixer.GetReadsAndReset(), "decoded objects")
	require.Equal(t, pages, f.reads.GetReadsAndReset()+f.reads.GetStreamReadsAndReset(), "requests")
}

// compact returns when the store and all members know of the compaction. A watch is not linearizable, so a member that lags
// may still serve it from the old revisions.
func (f *fixture) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	require.NoError(t, err)
	f.compactions, _, _, err = etcd3.Compact(ctx, f.helper.Client, f.compactions, revision)
	require.NoError(t, err)
	require.NoError(t, reachAll(ctx, f.helper))
	observed := func() bool { return f.CompactRevision() == revision }
	require.Eventually(t, observed, patience, 10*time.Millisecond, "the store has not observed the compaction")
}

func (f *fixture) raiseRevision(ctx context.Context, t *testing.T) int64 {
	response, err := f.helper.KV.Put(ctx, "unrelated", "")
	require.NoError(t, err)
	return response.Header.Revision
}

func failInTransformer(f *fixture) {
	f.setBroken = f.transformer.broken.Store
}

func allowUnsafeDeletion(f *fixture) {
	f.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(f.Interface, pods)
}

func estimateSizes(f *fixture) {
	require.NoError(f.t, f.EnableResourceSizeEstimation(func(ctx context.Context) (keys []string, err error) {
		response, err := f.helper.KV.Get(ctx, keyPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return nil, err
		}
		for _, pair := range response.Kvs {
			keys = append(keys, string(pair.Key))
		}
		return keys, nil
	}))
}

// awaitAllMembers is for a test that waits only 150 ms for the event of a Create. A write needs only a majority, so the member
// that serves the watch may apply it later than that.
func awaitAllMembers(f *fixture) {
	f.Interface = awaitingStore{f.Interface, f.helper}
}

type awaitingStore struct {
	storage.Interface
	helper *kubernetes.Client
}

func (s awaitingStore) Create(ctx context.Context, key string, object, out runtime.Object, ttl uint64) error {
	if err := s.Interface.Create(ctx, key, object, out, ttl); err != nil {
		return err
	}
	return reachAll(ctx, s.helper)
}
