//go:build long

package tables

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// This file tests the two layouts of docs/operate/replicas.md.

// replica is one process of a service. It gets requests once it is ready.
type replica struct {
	job   *runner.Handle
	view  *table.View[int64, item]
	ready atomic.Bool
}

// fleet is three replicas behind a load balancer. The N of row 1 counts the writes.
type fleet struct {
	t        *testing.T
	replicas [3]atomic.Pointer[replica]
	// read adds the table to the job of a replica, and options returns its options.
	read    func(*stream.Job) items
	options func(index int) []runner.Option
	// write commits a value of N.
	write   func(n int64)
	written atomic.Int64
}

func (f *fleet) start(index int) {
	r := &replica{view: table.NewView[int64, item]()}
	var err error
	r.job, err = runner.Start(f.t.Context(), "service", func(j *stream.Job) { table.Serve(f.read(j), "view", r.view) }, f.options(index)...)
	expect.NoError(f.t, err)
	f.t.Cleanup(func() { <-r.job.Done() })
	f.replicas[index].Store(r)
	expect.NoError(f.t, r.view.Sync(f.t.Context()))
	r.ready.Store(true)
}

// request reads its own writes from a ready replica. It tries the next one if that replica has just stopped.
func (f *fleet) request(ctx context.Context, first int) error {
	written := f.written.Load()
	for i := range f.replicas {
		r := f.replicas[(first+i)%len(f.replicas)].Load()
		if !r.ready.Load() {
			continue
		}
		err := r.view.Sync(ctx)
		row, _, getErr := r.view.Get(ctx, 1)
		err = errors.Join(err, getErr)
		switch {
		case errors.Is(err, state.ErrNotReady) && !r.ready.Load():
			continue
		case err == nil && row.N < written:
			return fmt.Errorf("the answer has write %d, but %d was committed", row.N, written)
		}
		return err
	}
	return errors.New("no replica is ready")
}

func (f *fleet) advance() {
	f.write(f.written.Load() + 1)
	f.written.Add(1)
}

// roll restarts one replica after the other, while a client sends requests and the rows change.
func (f *fleet) roll() {
	f.advance()
	for i := range f.replicas {
		f.start(i)
	}
	ctx, cancel := context.WithCancel(f.t.Context())
	failed := make(chan error)
	go func() {
		var err error
		for n := 0; err == nil && backoff.Sleep(ctx, 2*time.Millisecond); n++ {
			err = f.request(f.t.Context(), n)
		}
		failed <- err
	}()
	defer func() {
		cancel()
		expect.NoError(f.t, <-failed)
	}()
	for i := range f.replicas {
		old := f.replicas[i].Load()
		old.ready.Store(false)
		expect.NoError(f.t, old.job.Stop(ctx))
		f.advance()
		expect.NoError(f.t, f.request(ctx, i))
		f.start(i)
		if row, _, err := f.replicas[i].Load().view.Get(ctx, 1); err != nil || row.N != f.written.Load() {
			f.t.Fatalf("replica %d is ready with the row %v, %v; want write %d", i, row, err, f.written.Load())
		}
		f.advance()
	}
}

func TestRealReplicasWithASlotEachRollWithoutAPause(t *testing.T) {
	s := newServer(t, "CREATE TABLE orders (id bigint PRIMARY KEY, ref bigint NOT NULL, n bigint NOT NULL, text text NOT NULL); INSERT INTO orders VALUES (1, 0, 0, '')")
	_, name, _ := strings.Cut(s.url, "search_path=tables_")
	name = name[:12]
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		s.exec(`DO $$ BEGIN WHILE EXISTS (SELECT FROM pg_replication_slots WHERE active AND slot_name ~ '` + name + `') LOOP PERFORM pg_sleep(0.01); END LOOP; END $$`)
		slots, err := postgres.Slots(ctx, postgres.URL(s.url))
		expect.NoError(t, err)
		for _, slot := range slots {
			if strings.Contains(slot.Name, name) {
				expect.NoError(t, postgres.DropSlot(ctx, slot.Name, postgres.URL(s.url)))
			}
		}
	})
	dir := t.TempDir()
	(&fleet{
		t: t, write: func(n int64) { s.exec("UPDATE orders SET n = $1", n) },
		read: func(j *stream.Job) items {
			return postgres.Table[int64, item](postgres.Open(j, "db", postgres.URL(s.url)), "orders")
		},
		options: func(index int) []runner.Option {
			return []runner.Option{
				runner.WithParallelism(1), runner.WithOption("postgres.slot-name", fmt.Sprint(name, index)),
				runner.WithOption("execution.checkpointing.dir", fmt.Sprint(dir, "/", index)), runner.WithOption("execution.checkpointing.interval", "5s"),
			}
		},
	}).roll()
}

func TestFollowersOfATopicRollWithoutAPause(t *testing.T) {
	t.Parallel()
	b := kafkatest.Start(t)
	in := streamtest.NewSource[item](t)
	keys := codec.Int64()
	values := codec.JSON[item]()
	b.CreateTopic("orders", 2)
	writer := streamtest.Start(t, func(j *stream.Job) stream.Stream[item] {
		s := in.Stream(j, "in")
		table.To(tabletest.Latest(s, "orders"), "out", kafka.TableSink("orders", keys, values, kafka.Brokers(b.Addr())))
		return s
	})
	(&fleet{
		t: t,
		write: func(n int64) {
			in.Push(item{ID: 1, N: n})
			writer.Checkpoint()
			b.Await("orders", int(n))
			if n == 3 { // The writer is deployed too.
				writer.Stop()
				writer.Restore()
			}
		},
		read: func(j *stream.Job) items {
			return table.From(j, "orders", kafka.TableSource("orders", keys, values, kafka.Brokers(b.Addr())))
		},
		options: func(int) []runner.Option { return []runner.Option{runner.WithParallelism(1)} },
	}).roll()
}
