//go:build long

package operators

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/batchtest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// An operatorOf adds the operator "op". Its results begin with their key and a space.
type operatorOf func(a, b stream.Keyed[string, rec]) stream.Stream[string]

type subtaskResult struct {
	text string
	at   int64
}

const subtaskGroups = 3

// A storeSetting is a backend with its kind of checkpoints.
type storeSetting string

const (
	fullCheckpoints        storeSetting = "full"
	incrementalCheckpoints storeSetting = "incremental"
	onLSM                  storeSetting = "lsm"
	// storeOnly has a tier and no deltas, so the operator keeps all state in the store.
	storeOnly storeSetting = "store only"
)

var storeSettings = []storeSetting{fullCheckpoints, incrementalCheckpoints, onLSM}

// A store with a tier is guaranteed up to ownMemory bytes, and can usually take commonMemory more.
const ownMemory, commonMemory = 16 << 10, 1 << 30

// subtask calls an operator as a stage does.
type subtask struct {
	t       testing.TB
	factory stage.Factory
	// setting applies from the next call of open.
	setting                    storeSetting
	index, parallelism, groups int
	op                         stage.Operator
	pool                       *memory.Pool
	metrics                    *stage.Metrics
	results                    []subtaskResult

	disk   *lsm.Disk
	budget *memory.Budget
	// short is true while the common memory is taken.
	short bool
	// maxSpilled is 0 for no bound. diskWork counts the pauses that the operator has announced and ended.
	maxSpilled int64
	diskWork   int
	// onOpen, if not nil, receives the result of Open, which otherwise must succeed.
	onOpen func(error)
	// posted has the calls with which the operator has woken its task.
	posted []func() error

	blobs    storage.Blobs
	uploads  *snapshot.Uploads
	barriers int64
	// reused and database are the restored files that the operator builds on.
	reused   []snapshot.File
	database *lsm.Stored
}

func newSubtask(t testing.TB, add operatorOf, on storeSetting) *subtask {
	return newSubtaskAt(t, add, on, 0, 1, subtaskGroups)
}

func newSubtaskAt(t testing.TB, add operatorOf, on storeSetting, index, parallelism, groups int) *subtask {
	j := stream.NewJob("test")
	input := func(id string) stream.Keyed[string, rec] {
		return stream.KeyBy(stream.FromSlice(j, id, []rec{}), rec.key)
	}
	a, b := input("a"), input("b")
	stream.Print(add(a, b), "out")
	stream.Print(stream.Reduce(b, "other", func(v, _ rec) rec { return v }), "other out")
	g, err := j.Build()
	expect.NoError(t, err)
	node := g.Nodes[slices.IndexFunc(g.Nodes, func(n *graph.Node) bool { return n.ID == "op" })]
	s := &subtask{
		t: t, factory: node.Body.(stage.Factory), setting: on, index: index, parallelism: parallelism, groups: groups,
		pool: memory.NewPool(0), metrics: new(stage.Metrics), budget: memory.NewBudget(commonMemory, 2*commonMemory/ownMemory), blobs: mem.New(),
	}
	s.openDisk(nil)
	s.open(nil)
	t.Cleanup(func() {
		expect.NoError(t, s.op.Close())
		expect.NoError(t, s.disk.Close())
		if !t.Failed() && s.pool.InUse() != 0 {
			t.Errorf("%d bytes are in use after Close", s.pool.InUse())
		}
		expect.NoError(t, s.pool.Close())
	})
	return s
}

// openDisk opens a disk on a file system, or on the real one if fs is nil.
func (s *subtask) openDisk(fs vfs.FS) {
	var err error
	s.disk, err = lsm.Open(lsm.Options{Dir: s.t.TempDir(), FS: fs, Memory: 64 << 20, Stores: 1, Incremental: true, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(s.t, err)
}

func (s *subtask) open(from *stage.Restore) {
	s.op = s.factory.NewOperator()
	expect.NoError(s.t, s.op.Connect("", &stage.Receiver{Receive: func(b *stage.Rows) error {
		for i, text := range stage.Vals[string](b) {
			s.results = append(s.results, subtaskResult{text, b.Times[i]})
		}
		return nil
	}}))
	s.uploads = snapshot.NewUploads(snapshot.Writer{Lineage: fmt.Sprint("after", s.barriers), Attempt: 1, Stage: "op", Subtask: s.index}, s.reused)
	c := &stage.Context{
		Context: s.t.Context(), Operator: "op", Subtask: s.index, Parallelism: s.parallelism, MaxParallelism: s.groups, Pool: s.pool, Restore: from,
		Incremental: s.setting == incrementalCheckpoints, Logger: slog.New(slog.DiscardHandler), Metrics: s.metrics, Now: func() int64 { return 0 },
	}
	if s.setting == onLSM || s.setting == storeOnly {
		c.Tier, c.MaxSpilled = s.openTier, cmp.Or(s.maxSpilled, math.MaxInt64)
		c.OnDiskWork = func() func() { return func() { s.diskWork++ } }
		c.Post = func(call func() error) { s.posted = append(s.posted, call) }
	}
	if err := s.op.Open(c); s.onOpen != nil {
		s.onOpen(err)
	} else {
		expect.NoError(s.t, err)
	}
	if s.setting == storeOnly && s.isByTime() {
		s.t.Fatal("the reference keeps state by time")
	}
}

func (s *subtask) openTier(o *heap.Options) (err error) {
	o.Share, o.AlwaysFlush, o.Incremental = s.budget.Share(), s.setting == onLSM, s.setting == onLSM
	if s.database == nil {
		o.Tier, err = s.disk.Tier("op")
		return err
	}
	o.Filled = true
	o.Tier, err = s.disk.Reopen(s.t.Context(), "op", o.Range, []*lsm.Stored{s.database})
	return err
}

// toggleMemory takes or returns the common memory, as other subtasks do.
func (s *subtask) toggleMemory() {
	s.short = !s.short
	if s.short {
		s.budget.Withhold(commonMemory)
	} else {
		s.budget.Withhold(-commonMemory)
	}
}

func (s *subtask) isByTime() bool { return s.op.(interface{ IsByTime() bool }).IsByTime() }

func (s *subtask) push(second bool, records []rec) { expect.NoError(s.t, s.tryPush(second, records)) }

func (s *subtask) tryPush(second bool, records []rec) error {
	times := make([]int64, len(records))
	for i, r := range records {
		times[i] = r.At
	}
	if err := batchtest.Keyed(records, times, rec.key).DeliverTo(s.op.Input(second)); err != nil {
		return err
	}
	return s.op.Flush()
}

// step does one step of an advance.
func (s *subtask) step(wm int64, budget int) (more bool) {
	more, err := s.op.Advance(wm, budget)
	expect.NoError(s.t, err)
	expect.NoError(s.t, s.op.Flush())
	return more
}

func (s *subtask) advance(wm int64) {
	for more := true; more; {
		more = s.step(wm, math.MaxInt32)
	}
}

func (s *subtask) freeze() stage.Part { return s.take(snapshot.Savepoint).part }

type section struct {
	group, count int
	state        snapshot.State
	data         string
}

type sections struct {
	group int
	all   []section
}

func (w *sections) Section(st snapshot.State, count int, data []byte) error {
	w.all = append(w.all, section{w.group, count, st, string(data)})
	return nil
}

// encode writes a part and releases it.
func (s *subtask) encode(part stage.Part) []section {
	var w sections
	for w.group = part.Keyed.Groups().First; w.group <= part.Keyed.Groups().Last; w.group++ {
		expect.NoError(s.t, part.Keyed.EncodeGroup(w.group, &w))
	}
	part.Keyed.Release()
	return w.all
}

// byKey returns the results of each key, in order.
func (s *subtask) byKey() map[string][]subtaskResult {
	all := map[string][]subtaskResult{}
	for _, r := range s.results {
		key, _, _ := strings.Cut(r.text, " ")
		all[key] = append(all[key], r)
	}
	return all
}
