package conformance

import (
	"context"
	"errors"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/storage/etcd3"
	"k8s.io/apiserver/pkg/storage/value"
)

var errUnreadable = errors.New("the test has made this value unreadable")

// switchedTransformer lets a test replace or break the transformer of a running store.
type switchedTransformer struct {
	current atomic.Pointer[value.Transformer]
	broken  atomic.Bool
}

func (s *switchedTransformer) use(next value.Transformer) (undo func()) {
	former := s.current.Swap(&next)
	return func() { s.current.Store(former) }
}

func (s *switchedTransformer) TransformToStorage(ctx context.Context, data []byte, key value.Context) ([]byte, error) {
	return (*s.current.Load()).TransformToStorage(ctx, data, key)
}

func (s *switchedTransformer) TransformFromStorage(ctx context.Context, data []byte, key value.Context) ([]byte, bool, error) {
	if s.broken.Load() {
		return nil, false, errUnreadable
	}
	return (*s.current.Load()).TransformFromStorage(ctx, data, key)
}

// switchedDecoder lets a test break the decoding of single objects.
type switchedDecoder struct {
	etcd3.Decoder
	broken atomic.Bool
}

func (s *switchedDecoder) Decode(data []byte, into runtime.Object, revision int64) error {
	if s.broken.Load() {
		return errUnreadable
	}
	return s.Decoder.Decode(data, into, revision)
}

// corruptionError returns the error by which the store recognizes a corrupt object. Its type is not exported.
func corruptionError(ctx context.Context) error {
	var transformer switchedTransformer
	transformer.broken.Store(true)
	_, _, err := etcd3.WithCorruptObjErrorHandlingTransformer(&transformer).TransformFromStorage(ctx, nil, nil)
	return err
}
