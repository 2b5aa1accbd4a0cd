package twophase

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// concurrentCoordinator is a Coordinator of one of Weir's own connectors, whose methods for single transactions are
// safe for concurrent use.
type concurrentCoordinator interface {
	Concurrency() concurrent.Limit
}

// committer adapts a Coordinator to connector.Committer.
type committer[C any] struct {
	ctx         connector.CommitterContext
	coordinator Coordinator[C]
}

// limit returns the number of calls that the coordinator takes at once. With 1, they run on the caller's goroutine.
func (c *committer[C]) limit() int {
	if coordinator, ok := c.coordinator.(concurrentCoordinator); ok {
		return int(coordinator.Concurrency())
	}
	return 1
}

func (c *committer[C]) Commit(ctx context.Context, committables []Committable[C]) error {
	attempt := c.ctx.Attempt()
	return c.forEach(ctx, committables, func(ctx context.Context, t Committable[C]) error {
		commit := c.coordinator.Commit
		if t.Attempt != attempt {
			commit = c.coordinator.RecoverAndCommit
		}
		killpoint.Reach("commit.send")
		err := commit(ctx, t.Txn)
		if err == nil || isLostOrUnknown(err) {
			killpoint.Reach("commit.sent")
			connector.ReportProgress(ctx)
		}
		if err != nil {
			return fmt.Errorf("commit of checkpoint %d, written by attempt %d: %w", t.Checkpoint, t.Attempt, err)
		}
		return nil
	})
}

// Inspect implements connector.Inspector.
func (c *committer[C]) Inspect(ctx context.Context, committables []Committable[C]) error {
	inspector, ok := c.coordinator.(Inspector[C])
	if !ok {
		return nil
	}
	return c.forEach(ctx, committables, func(ctx context.Context, t Committable[C]) error {
		if err := inspector.Inspect(ctx, t.Txn); err != nil {
			return fmt.Errorf("checkpoint %d, written by attempt %d: %w", t.Checkpoint, t.Attempt, err)
		}
		return nil
	})
}

// forEach calls fn for each committable. The calls for one checkpoint may overlap, and all of them return before
// the first call for the next checkpoint. It continues after errors that are the final outcome of one transaction.
func (c *committer[C]) forEach(
	ctx context.Context, committables []Committable[C], fn func(context.Context, Committable[C]) error,
) error {
	outcomes := make([]error, len(committables))
	for _, indexes := range byCheckpoint(committables) {
		err := concurrent.Each(ctx, c.limit(), indexes, func(ctx context.Context, i int) error {
			if err := fn(ctx, committables[i]); isLostOrUnknown(err) {
				outcomes[i] = &connector.CommitError{Index: i, Err: err}
			} else if err != nil {
				return &connector.CommitError{Index: i, Err: err}
			}
			return nil
		})
		if err != nil {
			return errors.Join(append(outcomes, err)...)
		}
	}
	return errors.Join(outcomes...)
}

// byCheckpoint divides the indexes of the committables into runs that belong to one checkpoint.
func byCheckpoint[C any](committables []Committable[C]) (runs [][]int) {
	for i, t := range committables {
		if i == 0 || t.Checkpoint != committables[i-1].Checkpoint || t.Attempt != committables[i-1].Attempt {
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], i)
	}
	return runs
}

// isLostOrUnknown reports whether err is the final outcome of one transaction. Such an error does
// not stop the remaining transactions from being committed or inspected.
func isLostOrUnknown(err error) bool {
	return errors.Is(err, connector.ErrTransactionLost) || errors.Is(err, connector.ErrTransactionUnknown)
}

func (c *committer[C]) Sweep(ctx context.Context, stillNewest func() error) error {
	killpoint.Reach("sweep.list")
	lineages := []string{c.ctx.Lineage()}
	for _, f := range c.ctx.FormerLineages() {
		lineages = append(lineages, f.Lineage)
	}
	open, err := c.coordinator.Open(ctx, lineages)
	if err != nil {
		return fmt.Errorf("list open transactions: %w", err)
	}
	killpoint.Reach("sweep.listed")
	if err := stillNewest(); err != nil {
		return err
	}
	killpoint.Reach("sweep.reread")
	left := slices.DeleteFunc(slices.Clone(open), func(t Open[C]) bool { return !c.earlier(t.Name) })
	var reporting sync.Mutex
	return concurrent.Each(ctx, c.limit(), left, func(ctx context.Context, t Open[C]) error {
		killpoint.Reach("sweep.abort")
		if err := c.coordinator.RecoverAndAbort(ctx, t.Txn); err != nil {
			return fmt.Errorf("abort transaction %s of attempt %d: %w", t.Name, t.Name.Attempt, err)
		}
		killpoint.Reach("sweep.aborted")
		reporting.Lock()
		defer reporting.Unlock()
		owner := c.contextOf(t.Name.Operator)
		owner.Logger().Info("aborted a transaction that an earlier attempt left open", "transaction", t.Name.String())
		owner.Count("transactionsAborted", 1)
		return nil
	})
}

// contextOf returns the context that logs and counts for a sink. A sweep aborts the transactions of all
// sinks of the job that it finds, because a removed sink has no committer that would abort its own.
func (c *committer[C]) contextOf(sink string) connector.CommitterContext {
	if host, ok := c.ctx.(interface {
		OfSink(id string) connector.CommitterContext
	}); ok {
		return host.OfSink(sink)
	}
	return c.ctx
}

// earlier reports whether the transaction was opened by an earlier attempt of this job, in its
// current lineage or in a former lineage.
func (c *committer[C]) earlier(n Name) bool {
	if n.Lineage == c.ctx.Lineage() {
		return n.Attempt < c.ctx.Attempt()
	}
	return slices.ContainsFunc(c.ctx.FormerLineages(), func(f connector.FormerLineage) bool {
		return n.Lineage == f.Lineage && n.Attempt <= f.LastAttempt
	})
}

func (c *committer[C]) Close() error { return c.coordinator.Close() }

// committableCodec encodes the attempt and the checkpoint, followed by the handle.
type committableCodec[C any] struct{ handle codec.Codec[C] }

func (c committableCodec[C]) Append(dst []byte, v Committable[C]) ([]byte, error) {
	dst = binary.AppendVarint(dst, v.Attempt)
	dst = binary.AppendVarint(dst, v.Checkpoint)
	return c.handle.Append(dst, v.Txn)
}

func (c committableCodec[C]) Decode(src []byte) (v Committable[C], err error) {
	r := varint.Reader{Rest: src}
	v.Attempt, v.Checkpoint = r.Int64(), r.Int64()
	if r.Err() != nil {
		return Committable[C]{}, errors.New("decode committable: the attempt or checkpoint number is truncated or corrupt")
	}
	v.Txn, err = readback.Decode(c.handle, r.Rest)
	return v, err
}

func (c committableCodec[C]) Format() codec.Format {
	f := c.handle.Format()
	return codec.Format{ID: "weir.twophase+" + f.ID, Version: f.Version, Schema: f.Schema}
}
