package stage

import "github.com/weirstream/weir/internal/engine/graph"

// BroadcastHashEdge is a HashEdge that sends some records to all subtasks, in order with the other records
// of their producer. Such a record is alone in its batch, and the consumer must not look up its key.
type BroadcastHashEdge[K comparable, T any] struct {
	HashEdge[K, T]
	ToAll func(*T) bool
}

// NewWriter implements EdgeFactory.
func (e BroadcastHashEdge[K, T]) NewWriter(p graph.Partition, targets []Channel, subtask, maxParallelism int) (Writer, error) {
	hashed, err := e.HashEdge.NewWriter(p, targets, subtask, maxParallelism)
	return &broadcastHashWriter[K, T]{Writer: hashed, edge: e, targets: targets, take: e.batches()}, err
}

type broadcastHashWriter[K comparable, T any] struct {
	Writer
	edge    BroadcastHashEdge[K, T]
	targets []Channel
	take    func() Batch
}

func (w *broadcastHashWriter[K, T]) Receiver() any { return w }

// Receive implements Receiver.
func (w *broadcastHashWriter[K, T]) Receive(b *Rows[T]) error {
	hashed, from := w.Writer.Receiver().(Receiver[T]), 0
	passUpTo := func(end int) error {
		if from == end {
			return nil
		}
		return hashed.Receive(&Rows[T]{Vals: b.Vals[from:end], Times: b.Times[from:end]})
	}
	for i := range b.Vals {
		if !w.edge.ToAll(&b.Vals[i]) {
			continue
		}
		if err := passUpTo(i); err != nil {
			return err
		}
		w.Flush()
		for _, target := range w.targets {
			o := w.take().(*KeyedRows[K, T])
			o.Vals, o.Times = append(o.Vals, b.Vals[i]), append(o.Times, b.Times[i])
			o.Keys, o.Hashes = append(o.Keys, w.edge.Key(b.Vals[i])), append(o.Hashes, 0)
			target.Push(Element{Kind: Data, Batch: o})
		}
		from = i + 1
	}
	return passUpTo(len(b.Vals))
}
