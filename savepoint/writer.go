package savepoint

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/buildinfo"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// DefaultMaxParallelism is the default number of key groups of operators that Bootstrap adds. It
// equals the default of a job with a parallelism of up to 85.
const DefaultMaxParallelism = 128

// ErrCommittables means that a change would lose output that is waiting to be committed.
var ErrCommittables = errors.New("it holds output that is not known to be committed")

// Writer creates a savepoint, either from scratch (New) or from an existing snapshot (From).
// Changes are only recorded until Write applies them. A Writer can write only once and is not safe
// for concurrent use.
type Writer struct {
	from *Snapshot
	meta snapshot.Metadata
	max  int
	ops  []*plannedOperator
	now  func() time.Time
	done bool

	worldReadable bool
	// regroups is true if max applies to the stored operators too.
	regroups bool
}

// plannedOperator is an operator of the savepoint that will be written.
type plannedOperator struct {
	op snapshot.Operator
	// stored is the operator's id in the source snapshot, or "" if the operator is new.
	stored string
	// dropped holds the names of the states to omit.
	dropped map[string]bool
	// write writes the keyed state, and unkeyed returns the operator state. If either is nil, that
	// state is copied unchanged.
	write   keyedWriter
	unkeyed func(snapshot.Subtask) ([]snapshot.ListState, error)
	// notes describe how the edits convert the stored values.
	notes []change.Note
}

// keyedWriter writes the keyed state of a subtask. It may update the operator's metadata in p.
type keyedWriter func(ctx context.Context, p *plannedOperator, sub *snapshot.Subtask, fw *snapshot.FileWriter) error

// New starts an empty savepoint for the named job. maxParallelism is the number of key groups of
// all keyed operators; 0 means DefaultMaxParallelism. The job must configure the same max
// parallelism, or none.
func New(job string, maxParallelism int) *Writer {
	if maxParallelism == 0 {
		maxParallelism = DefaultMaxParallelism
	}
	w := &Writer{max: maxParallelism, now: time.Now}
	w.meta = snapshot.Metadata{
		Job: job, Weir: buildinfo.Read().Weir, Release: snapshot.Release,
		Lineage: strings.ToLower(rand.Text()[:16]), Attempt: 1, ID: 1, KeyHash: keygroup.HashName,
	}
	return w
}

// From starts a savepoint with the whole content of s. The savepoint keeps the identity of s, so
// restoring it commits the pending committables just as restoring s would. Restore only one of the
// two. If a later release has written s, writing fails with ErrNewer.
func From(s *Snapshot) *Writer {
	w := &Writer{from: s, meta: *s.meta, max: DefaultMaxParallelism, now: time.Now}
	w.meta.Weir, w.meta.Deletes = buildinfo.Read().Weir, nil
	w.meta.Release = snapshot.Release
	for i := range s.meta.Operators {
		op := s.meta.Operators[i]
		op.States, op.Subtasks = slices.Clone(op.States), slices.Clone(op.Subtasks)
		w.ops = append(w.ops, &plannedOperator{op: op, stored: op.ID, dropped: map[string]bool{}})
		if len(op.States) > 0 {
			w.max = op.MaxParallelism
		}
	}
	return w
}

func (w *Writer) find(operator string) (*plannedOperator, error) {
	var ids []string
	for _, p := range w.ops {
		if p.op.ID == operator {
			return p, nil
		}
		ids = append(ids, p.op.ID)
	}
	return nil, fmt.Errorf("%w: operator %q; there are %s", ErrUnknown, operator, quoted(ids))
}

// Rename changes the id of an operator, for example after the id has changed in the job's code. It
// returns ErrCommittables for a sink with output that is not known to be committed, because that
// output must be committed under the old id.
func (w *Writer) Rename(operator, id string) error {
	p, err := w.find(operator)
	if err != nil {
		return err
	}
	if id == "" {
		return errors.New("an operator needs an id")
	}
	if _, err := w.find(id); err == nil {
		return fmt.Errorf("operator %q cannot be renamed to %q: an operator with that id already exists", operator, id)
	}
	if err := w.checkCommitted(p); err != nil {
		return fmt.Errorf("operator %q cannot be renamed: %w", operator, err)
	}
	p.op.ID = id
	w.replaceTableInput(operator, id)
	return nil
}

func (w *Writer) replaceTableInput(from, to string) {
	for _, p := range w.ops {
		tableinputs.Replace(&p.op, from, to)
	}
}

// Drop removes an operator and all its state. It returns ErrCommittables for a sink with output
// that is not known to be committed.
func (w *Writer) Drop(operator string) error {
	p, err := w.find(operator)
	if err != nil {
		return err
	}
	if err := w.checkCommitted(p); err != nil {
		return fmt.Errorf("operator %q cannot be dropped: %w", operator, err)
	}
	w.ops = slices.DeleteFunc(w.ops, func(o *plannedOperator) bool { return o == p })
	w.replaceTableInput(operator, operator+" (dropped)") // Another table may take the id.
	return nil
}

// DropState removes one state of an operator, even if Edit declares that state.
func (w *Writer) DropState(operator, state string) error {
	p, err := w.find(operator)
	if err != nil {
		return err
	}
	var names []string
	for _, st := range statesOf(&p.op) {
		names = append(names, st.Name)
	}
	if !slices.Contains(names, state) {
		return fmt.Errorf("%w: state %q of operator %q; there are %s", ErrUnknown, state, operator, quoted(names))
	}
	p.dropped[state] = true
	p.op.States = slices.DeleteFunc(p.op.States, func(s snapshot.State) bool { return s.Name == state })
	for i := range p.op.Subtasks {
		lists := slices.Clone(p.op.Subtasks[i].Lists)
		p.op.Subtasks[i].Lists = slices.DeleteFunc(lists, func(l snapshot.ListState) bool { return l.Name == state })
	}
	return nil
}

// checkCommitted returns ErrCommittables unless the operator has no committables or the source
// snapshot has a commit marker.
func (w *Writer) checkCommitted(p *plannedOperator) error {
	if len(p.op.Committables) == 0 {
		return nil
	}
	if marked, err := w.readMarker(context.Background()); err != nil || marked != nil {
		return err
	}
	return fmt.Errorf("%w: %d committables. Start the job from the snapshot once, or take a savepoint of the job, which completes only after they are committed", ErrCommittables, len(p.op.Committables))
}

// readMarker returns the commit marker of the source snapshot, or nil if it has no valid marker.
func (w *Writer) readMarker(ctx context.Context) ([]byte, error) {
	if w.from == nil {
		return nil, nil
	}
	b, err := w.from.blobs.Get(ctx, path.Join(w.from.dir, snapshot.MarkerName))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !snapshot.IsMarkerOf(b, w.from.meta.Lineage, w.from.meta.Attempt, w.from.meta.ID) {
		return nil, nil
	}
	return b, nil
}

// Write writes the savepoint to the local directory dir, which must not already hold a snapshot.
// After an error dir holds no new snapshot, or a complete snapshot if the cleanup also failed.
func (w *Writer) Write(ctx context.Context, dir string) error {
	abs, err := filepath.Abs(strings.TrimPrefix(dir, "file://"))
	if err != nil {
		return err
	}
	blobs := file.New(filepath.Dir(abs))
	blobs.SetWorldReadable(w.worldReadable)
	return w.WriteIn(ctx, blobs, filepath.Base(abs))
}

// SetWorldReadable sets whether Write gives all users access to the files and
// directories that it creates, as far as the umask allows. By default only owner and
// group have access. It has no effect on WriteIn.
func (w *Writer) SetWorldReadable(on bool) { w.worldReadable = on }

// WriteIn is like Write for any storage. dir is relative to the storage.
func (w *Writer) WriteIn(ctx context.Context, blobs storage.Blobs, dir string) error {
	at := location.Join(blobs.String(), dir)
	if w.done {
		return errors.New("the Writer has already been used: create another with New or From")
	}
	w.done = true
	if _, err := blobs.Get(ctx, path.Join(dir, snapshot.MetadataName)); err == nil {
		return fmt.Errorf("%s already holds a snapshot: choose another directory", at)
	} else if !errors.Is(err, storage.ErrNotFound) {
		return fmt.Errorf("write savepoint %s: %w", at, err)
	}
	if err := w.write(ctx, blobs, dir); err != nil {
		return fmt.Errorf("write savepoint %s: %w", at, err)
	}
	return nil
}

func (w *Writer) write(ctx context.Context, blobs storage.Blobs, dir string) (err error) {
	if w.from != nil && w.from.meta.IsNewer() {
		return fmt.Errorf("its source was %w", newer.Errorf("a copy would lack the parts that this version does not know"))
	}
	if err := w.checkRegrouping(); err != nil {
		return err
	}
	for _, p := range w.ops {
		if err := w.checkSource(p); err != nil {
			return fmt.Errorf("operator %q: %w", p.op.ID, err)
		}
	}
	m := w.meta
	m.Kind = snapshot.Savepoint
	m.Triggered = w.now().UnixMilli()
	m.Operators = nil
	m.Files = nil
	defer func() {
		// Without data files, this writer's _metadata cannot be distinguished from that of a
		// concurrent writer that finished first, so it must not be deleted.
		if err != nil && (len(m.Files) > 0 || !errors.Is(err, storage.ErrExists)) {
			err = errors.Join(err, deletePartial(context.WithoutCancel(ctx), blobs, dir, &m))
		}
	}()
	for _, p := range w.ops {
		if err := w.operator(ctx, blobs, dir, p, &m); err != nil {
			return fmt.Errorf("operator %q: %w", p.op.ID, err)
		}
		m.Operators = append(m.Operators, w.withDowntime(p.op, m.Triggered))
	}
	if err := storeLists(ctx, blobs, dir, &m); err != nil {
		return err
	}
	m.Completed = w.now().UnixMilli()
	mark, err := w.readMarker(ctx)
	if err != nil {
		return err
	}
	if err := snapshot.Store(ctx, blobs, dir, &m); err != nil {
		return err
	}
	if mark != nil {
		return blobs.PutIfAbsent(ctx, path.Join(dir, snapshot.MarkerName), mark)
	}
	return nil
}

// checkSource returns an error if an operator needs stored keyed state that this program cannot read.
func (w *Writer) checkSource(p *plannedOperator) error {
	if p.write == nil && (p.stored == "" || len(p.op.States) == 0) {
		return nil
	}
	op, err := w.storedOperator(p)
	if err != nil || op == nil {
		return err
	}
	return checkReadable(op)
}

// storeLists moves the large operator states of m to files, which it adds to m even after an error.
func storeLists(ctx context.Context, blobs storage.Blobs, dir string, m *snapshot.Metadata) (err error) {
	writer := snapshot.Writer{Lineage: randomSuffix(), Attempt: m.Attempt, Stage: "lists"}
	up := snapshot.NewUploads(writer, nil).Begin(m.ID, blobs, dir, false)
	defer func() { m.Files = append(m.Files, up.Files()...) }()
	var lists snapshot.ListWriter
	for _, op := range m.Operators {
		for i, sub := range op.Subtasks {
			if op.Subtasks[i].Lists, err = lists.Put(ctx, up, sub.Lists); err != nil {
				return fmt.Errorf("operator %q: %w", op.ID, err)
			}
		}
	}
	return nil
}

// randomSuffix returns a part of a file's name. Of two writers to one directory, the loser deletes its files.
func randomSuffix() string { return strings.ToLower(rand.Text()[:8]) }

// deletePartial deletes the files that were written for m. _metadata may exist even though storing
// it failed. It is deleted before the data files, so that it never refers to missing files.
func deletePartial(ctx context.Context, blobs storage.Blobs, dir string, m *snapshot.Metadata) error {
	var names []string
	there, err := snapshot.Load(ctx, blobs, dir)
	switch {
	case errors.Is(err, snapshot.ErrNotSnapshot):
	case err != nil:
		return err
	case there.Lineage == m.Lineage && there.Triggered == m.Triggered && slices.Equal(there.Files, m.Files):
		names = []string{snapshot.MarkerName, snapshot.MetadataName}
	}
	for _, f := range m.Files {
		names = append(names, f.Name)
	}
	for _, name := range names {
		if err := blobs.Delete(ctx, path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// operator writes the state of an operator, one subtask at a time.
func (w *Writer) operator(ctx context.Context, blobs storage.Blobs, dir string, p *plannedOperator, m *snapshot.Metadata) error {
	if err := errors.Join(change.Refusal(p.notes), change.RenameRefusal(p.notes, "convert the values with state.Migrate")); err != nil {
		return err
	}
	editsTable := strings.HasPrefix(p.op.Kind, "table") && (p.write != nil || len(p.dropped) > 0)
	if editsTable {
		slog.WarnContext(ctx, "the edit of a table's operator does not reach the operators after it, which keep their own rows; "+
			"drop those operators, so that the restore fills them again, and empty their destinations; "+
			"an edit of a derived table lasts only until a restore by another executable computes that table again", "operator", p.op.ID)
	}
	for _, n := range p.notes {
		if n.Kind == change.Warning {
			slog.WarnContext(ctx, change.WarningMessage, "note", n.Text)
		}
	}
	for i := range p.op.Subtasks {
		sub := &p.op.Subtasks[i]
		if p.unkeyed != nil {
			lists, err := p.unkeyed(*sub)
			if err != nil {
				return err
			}
			sub.Lists = slices.DeleteFunc(lists, func(l snapshot.ListState) bool { return p.dropped[l.Name] })
		}
		if editsTable {
			sub.Lists = slices.DeleteFunc(slices.Clone(sub.Lists), func(l snapshot.ListState) bool { return l.Name == tableinputs.CountName })
		}
	}
	store := func(write keyedWriter) error { return w.storeKeyed(ctx, blobs, dir, p, m, write) }
	if w.movesKeys(p) {
		return w.regroup(ctx, p, store)
	}
	return store(p.write)
}

// storeKeyed writes a data file for each subtask of an operator. If write is nil, it copies the stored state.
func (w *Writer) storeKeyed(ctx context.Context, blobs storage.Blobs, dir string, p *plannedOperator,
	m *snapshot.Metadata, write keyedWriter,
) error {
	copies := write == nil
	if copies {
		write = w.copy
	}
	for i := range p.op.Subtasks {
		sub := &p.op.Subtasks[i]
		if copies && (len(sub.DataFiles()) == 0 || len(p.op.States) == 0) {
			sub.File, sub.Deltas, sub.Native = "", nil, nil
			continue
		}
		f := snapshot.File{Name: snapshot.Name(p.op.ID, sub.Index, m.Attempt) + "-" + randomSuffix()}
		err := blobs.Put(ctx, path.Join(dir, f.Name), func(out io.Writer) error {
			fw := snapshot.NewFileWriter(out, snapshot.Zstd)
			err := write(ctx, p, sub, fw)
			var cerr error
			f.Size, f.CRC, cerr = fw.Close()
			if err == nil {
				err = cerr
			}
			return err
		})
		m.Files = append(m.Files, f) // the file may exist despite an error
		if err != nil {
			return err
		}
		sub.File = f.Name
		sub.Deltas = nil
		sub.Native = nil
	}
	if len(p.op.States) == 0 {
		p.op.KeyFormat, p.op.MaxParallelism = nil, 0
	}
	return nil
}

// storedOperator returns the operator in the source snapshot, or nil if the operator is new.
func (w *Writer) storedOperator(p *plannedOperator) (*snapshot.Operator, error) {
	if p.stored == "" {
		return nil, nil
	}
	return w.from.operator(p.stored)
}

// copy copies the keyed states of a subtask, except for dropped states.
func (w *Writer) copy(ctx context.Context, p *plannedOperator, sub *snapshot.Subtask, fw *snapshot.FileWriter) error {
	op, err := w.storedOperator(p)
	if err != nil {
		return err
	}
	locations, err := w.from.subtaskLocations(ctx, op, sub)
	if err != nil {
		return err
	}
	slices.SortFunc(locations, func(a, b groupLocation) int { return a.group - b.group })
	for _, at := range locations {
		r, err := at.read(ctx, p.stored)
		if err != nil {
			return err
		}
		if err := fw.BeginGroup(at.group); err != nil {
			return err
		}
		for {
			h, data, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err == nil && !p.dropped[h.State.Name] {
				err = fw.Section(p.op.ID, h.KeyFormat, h.State, h.Count, data)
			}
			if err != nil {
				return fmt.Errorf("key group %d: %w", at.group, err)
			}
		}
		if err := fw.EndGroup(); err != nil {
			return err
		}
	}
	return nil
}
