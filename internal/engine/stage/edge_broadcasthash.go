package stage

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// BroadcastHashEdge is a HashEdge that sends some records to all subtasks, in order with the other records
// of their producer. Such a record can be anywhere in a batch, and the consumer must not look up its key.
type BroadcastHashEdge struct {
	*HashEdge
	ToAll func(record erased.Ref) bool
}

// NewWriter implements EdgeFactory.
func (e BroadcastHashEdge) NewWriter(_ graph.Partition, targets []Channel, _, maxParallelism int) (Writer, error) {
	return &broadcastHashWriter{e.newWriter(targets, maxParallelism), e.ToAll}, e.err
}

type broadcastHashWriter struct {
	*hashWriter
	toAll func(erased.Ref) bool
}

func (w *broadcastHashWriter) Receiver() *Receiver { return &Receiver{Receive: w.receive} }

func (w *broadcastHashWriter) receive(b *Rows) error {
	from := 0
	passUpTo := func(end int) error {
		if from == end {
			return nil
		}
		return w.hashWriter.receive(b.part(from, end))
	}
	for i := range b.Len() {
		if !w.toAll(b.Val(i)) {
			continue
		}
		if err := passUpTo(i); err != nil {
			return err
		}
		// The earlier records wait in open batches, which this record must not overtake.
		w.Flush()
		for _, target := range w.channels {
			o := w.free.take(1)
			o.add(b, i, 1)
			o.Keys.Len = 1
			o.Hashes = append(o.Hashes, 0) // The consumer does not look up the key.
			w.edge.extract(o, o.Keys, new(int))
			target.Push(Element{Kind: Data, Batch: o})
		}
		from = i + 1
	}
	return passUpTo(b.Len())
}
