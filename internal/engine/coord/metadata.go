package coord

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// barrier is the driver's state for one snapshot, from its trigger until the snapshot has ended and
// all tasks have answered.
type barrier struct {
	*stage.Barrier
	target
	// tasks is the number of participating tasks, and missing holds the tasks that have not
	// answered.
	tasks   int
	missing map[stage.TaskID]bool
	// prepared are the sinks' subtasks whose committables are in the pool.
	prepared map[sinkTask]bool
	acks     map[stage.TaskID]Ack
	progress progress
	// enumerators holds the enumerator states by source id.
	enumerators map[string]enumeratorState
	// early is Trigger.Early.
	early bool
	// dead is true once the snapshot is aborted. Files that are acknowledged later are deleted.
	dead bool
}

type sinkTask struct {
	task     stage.TaskID
	operator string
}

type enumeratorState struct {
	state  []byte
	format codec.Format
}

// target is the location of a snapshot.
type target struct {
	blobs storage.Blobs
	dir   string
	// path is the user-facing path of the directory. external is true if the directory is outside
	// the job's storage.
	path     string
	external bool
}

// metadata builds the snapshot's _metadata from the tasks' acknowledgements and the unconfirmed
// committables in p.
func (b *barrier) metadata(p *committablePool) *snapshot.Metadata {
	m := &snapshot.Metadata{ID: b.ID, Kind: b.Kind, Triggered: b.Triggered}
	acks := make([]Ack, 0, len(b.acks))
	for _, task := range sortedTasks(b.acks) {
		acks = append(acks, b.acks[task])
	}
	m.Operators, m.Files = Assemble(acks)
	for i := range m.Operators {
		b.finish(&m.Operators[i], p)
	}
	return m
}

// Assemble merges the acknowledgements of one snapshot. Operators keep the order of acks, their
// subtasks are sorted by index, and files are sorted by name. A file that several tasks refer to is
// listed once.
func Assemble(acks []Ack) ([]snapshot.Operator, []snapshot.File) {
	count := 0
	for _, ack := range acks {
		count += len(ack.Files)
	}
	ops, files := []snapshot.Operator{}, make([]snapshot.File, 0, count)
	at := map[string]int{}
	for _, ack := range acks {
		files = append(files, ack.Files...)
		for _, op := range ack.Operators {
			i, ok := at[op.ID]
			if !ok {
				i = len(ops)
				at[op.ID] = i
				ops = append(ops, snapshot.Operator{})
			}
			merge(&ops[i], op)
		}
	}
	for _, op := range ops {
		slices.SortFunc(op.Subtasks, func(a, b snapshot.Subtask) int { return cmp.Compare(a.Index, b.Index) })
	}
	slices.SortFunc(files, func(a, b snapshot.File) int { return cmp.Compare(a.Name, b.Name) })
	files = slices.CompactFunc(files, func(a, b snapshot.File) bool { return a.Name == b.Name })
	return ops, files
}

// merge adds one subtask's part of an operator.
func merge(into *snapshot.Operator, part snapshot.Operator) {
	if into.ID == "" {
		subtasks := slices.Grow(slices.Clone(part.Subtasks), max(part.Parallelism-1, 0))
		*into = part
		into.Subtasks = subtasks
		return
	}
	into.Subtasks = append(into.Subtasks, part.Subtasks...)
	if len(into.States) == 0 {
		into.States = part.States
	}
	into.MaxParallelism = max(into.MaxParallelism, part.MaxParallelism)
	into.Table = snapshot.MergeTables(into.Table, part.Table)
	into.KeyFormat = cmp.Or(into.KeyFormat, part.KeyFormat)
	into.SplitFormat = cmp.Or(into.SplitFormat, part.SplitFormat)
	into.CommittableFormat = cmp.Or(into.CommittableFormat, part.CommittableFormat)
}

// finish adds the parts of an operator that belong to no subtask: enumerator state and
// committables.
func (b *barrier) finish(op *snapshot.Operator, p *committablePool) {
	if e, ok := b.enumerators[op.ID]; ok {
		op.Enumerator, op.EnumeratorFormat = e.state, &e.format
	}
	op.Committables = p.upTo(op.ID, b.ID)
	op.CommittableFormat = cmp.Or(op.CommittableFormat, p.sink(op.ID).format)
}

// files are the names, in the storage, of the files in the snapshot's directory.
func (b *barrier) files() []string {
	var names []string
	for _, task := range sortedTasks(b.acks) {
		names = append(names, b.filesOf(b.acks[task])...)
	}
	slices.Sort(names)
	return slices.Compact(names) // Tasks may share a pack.
}

// takePacked removes the content of the snapshot's packs from the acknowledgements, and returns it.
func (b *barrier) takePacked() (packed []snapshot.Packed) {
	for task, ack := range b.acks {
		packed = append(packed, ack.Packed...)
		ack.Packed = nil
		b.acks[task] = ack
	}
	return packed
}

// sharedOf are the names, in the storage, of the shared files that a task refers
// to.
func (t target) sharedOf(ack Ack) []string {
	m := snapshot.Metadata{Files: ack.Files}
	return m.SharedFiles(t.dir)
}

func (t target) filesOf(ack Ack) []string {
	var names []string
	for _, f := range snapshot.StoredFiles(ack.Files) {
		if !snapshot.IsShared(f.Name) {
			names = append(names, path.Join(t.dir, f.Name))
		}
	}
	return names
}

// notice describes the snapshot without its StateBytes. now is in ms since the epoch. Its cost does not
// depend on the size of the job, because the status needs it after each acknowledgement. Its Stages are therefore
// not a copy: they change under the coordinator's lock.
func (b *barrier) notice(now int64) Notice {
	p := &b.progress
	return Notice{
		ID: b.ID, Kind: b.Kind, Native: b.Native, Path: b.path, Triggered: b.Triggered, Tasks: b.tasks, Acked: len(b.acks),
		Duration: time.Duration(now-b.Triggered) * time.Millisecond, Stages: p.stages,
		Bytes: p.bytes, FullBytes: p.fullBytes,
		AsyncNanos: p.asyncNanos, BarrierNanos: p.barrierNanos,
	}
}

// finalNotice is the notice of a snapshot that has ended.
func (b *barrier) finalNotice(now int64) Notice {
	n := b.notice(now)
	n.Stages, n.StateBytes = maps.Clone(n.Stages), maps.Clone(b.progress.stateBytes)
	return n
}

func sortedTasks[V any](m map[stage.TaskID]V) []stage.TaskID {
	tasks := make([]stage.TaskID, 0, len(m))
	for t := range m {
		tasks = append(tasks, t)
	}
	slices.SortFunc(tasks, compareTasks)
	return tasks
}

func compareTasks(a, b stage.TaskID) int {
	return cmp.Or(cmp.Compare(a.Stage, b.Stage), cmp.Compare(a.Subtask, b.Subtask))
}
