package streamtest

import (
	"context"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// jobOutput is the sink of a Job. Its records are visible at once, and can be withdrawn until a
// checkpoint covers them.
type jobOutput[T any] struct {
	// notify is called when records have arrived.
	notify func()

	mu     sync.Mutex
	values []T
	// epochs has an element for each value.
	epochs []*epoch
	// taken is the number of leading values that the test has taken.
	taken int
}

// epoch stands for the records that a subtask writes between two barriers.
type epoch struct {
	// checkpoint is the id of the barrier that ends the epoch, or 0 before that barrier. The subtask
	// writes it, and the test reads it only after the attempt has ended.
	checkpoint int64
}

// waiting returns the number of records that the test has not taken.
func (o *jobOutput[T]) waiting() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.values) - o.taken
}

// take returns the next n records, which must be waiting.
func (o *jobOutput[T]) take(n int) []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken += n
	return append([]T(nil), o.values[o.taken-n:o.taken]...)
}

func (o *jobOutput[T]) all() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]T(nil), o.values...)
}

// rollBack removes the records that the checkpoint does not cover. No attempt may be running.
func (o *jobOutput[T]) rollBack(checkpoint int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	kept, taken := 0, 0
	for i, e := range o.epochs {
		if e.checkpoint == 0 || e.checkpoint > checkpoint {
			continue
		}
		o.values[kept], o.epochs[kept] = o.values[i], e
		kept++
		if i < o.taken {
			taken++
		}
	}
	o.values = o.values[:kept]
	o.epochs = o.epochs[:kept]
	o.taken = taken
}

func (o *jobOutput[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }

func (o *jobOutput[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

func (o *jobOutput[T]) NewWriter(connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	return &jobWriter[T]{out: o, epoch: &epoch{}}, nil
}

func (o *jobOutput[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

type jobWriter[T any] struct {
	out   *jobOutput[T]
	epoch *epoch
}

func (w *jobWriter[T]) Write(vals []T, _ []int64) error {
	o := w.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.values = append(o.values, vals...)
	for range vals {
		o.epochs = append(o.epochs, w.epoch)
	}
	o.notify()
	return nil
}

func (w *jobWriter[T]) PreCommit(checkpoint int64) ([]connector.NoCommit, error) {
	w.epoch.checkpoint = checkpoint
	w.epoch = &epoch{}
	return nil, nil
}

func (w *jobWriter[T]) Flush(context.Context) error { return nil }
func (w *jobWriter[T]) Committed(int64) error       { return nil }
func (w *jobWriter[T]) Close() error                { return nil }
