package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// errIncomplete means that a snapshot's data files do not match its _metadata.
var errIncomplete = errors.New("incomplete snapshot")

// errReplaced means that a snapshot's path now holds a different snapshot.
var errReplaced = errors.New("the path now holds a different snapshot")

var errNoOpenPath = errors.New("snapshots outside the job's storage cannot be opened here")

// missing reports whether err means that no snapshot exists at a path.
func missing(err error) bool {
	return errors.Is(err, snapshot.ErrNotSnapshot) && errors.Is(err, storage.ErrNotFound)
}

// corrupt reports whether err means a corrupt or missing snapshot, as opposed to a storage failure.
func corrupt(err error) bool { return snapshot.IsCorrupt(err) || errors.Is(err, errIncomplete) }

// unreadable reports whether err means that a snapshot is corrupt or has a newer format, so that
// its contents are unknown.
func unreadable(err error) bool { return corrupt(err) || errors.Is(err, snapshot.ErrNewer) }

// Listing is the content of a job's directory, without the ledger.
type Listing struct {
	// Checkpoints maps the id of each checkpoint directory to the names and sizes of its files.
	Checkpoints map[int64]map[string]int64
	// others holds the other directories that contain a snapshot, and shared holds the names of the
	// shared files.
	others, shared []string
	// receipts are the snapshots that have a receipt, ascending by id.
	receipts []Ref
}

// ListJob lists the directory of a job.
func ListJob(ctx context.Context, blobs storage.Blobs, job string) (Listing, error) {
	l := Listing{Checkpoints: map[int64]map[string]int64{}}
	shared := snapshot.SharedDir(job)
	err := storage.ListExcept(ctx, blobs, job, LedgerName, func(name string, size int64) error {
		dir, file, _ := strings.Cut(strings.TrimPrefix(name, job+"/"), "/")
		id := checkpointID(dir)
		switch {
		case path.Dir(name) == shared:
			l.shared = append(l.shared, name)
		case id == 0 && file == snapshot.MetadataName:
			l.others = append(l.others, path.Dir(name))
		case dir == receiptDir:
			if r, ok := parseReceipt(job, file); ok {
				l.receipts = append(l.receipts, r)
			}
		case id == 0:
		case l.Checkpoints[id] == nil:
			l.Checkpoints[id] = map[string]int64{file: size}
		default:
			l.Checkpoints[id][file] = size
		}
		return nil
	})
	if err != nil {
		return l, fmt.Errorf("list the checkpoints of %s in %s: %w", job, blobs, err)
	}
	slices.SortFunc(l.receipts, func(a, b Ref) int { return cmp.Compare(a.ID, b.ID) })
	return l, nil
}

// directories returns Listing.Checkpoints for a job.
func directories(ctx context.Context, blobs storage.Blobs, job string) (map[int64]map[string]int64, error) {
	l, err := ListJob(ctx, blobs, job)
	return l.Checkpoints, err
}

// loadEach loads the _metadata of several directories concurrently. It passes each result to use, in
// order, and returns the first error of use.
func loadEach(ctx context.Context, blobs storage.Blobs, dirs []string, use func(dir string, m *snapshot.Metadata, err error) error) error {
	load := func(ctx context.Context, dir string) (*snapshot.Metadata, error) {
		return snapshot.Load(ctx, blobs, dir)
	}
	return concurrent.InOrder(ctx, concurrent.Window[string]{Items: storage.Concurrency(blobs)}, dirs, load, use)
}

// checkpointID returns the id in the name of a checkpoint directory, or 0 if dir is not a
// checkpoint directory.
func checkpointID(dir string) int64 {
	digits, ok := strings.CutPrefix(path.Base(dir), "chk-")
	id, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || id < 1 {
		return 0
	}
	return id
}

// IsCheckpoint reports whether dir has the name of a checkpoint directory.
func IsCheckpoint(dir string) bool { return checkpointID(dir) != 0 }

func has(files map[string]int64, name string) bool {
	_, ok := files[name]
	return ok
}

// scan lists the snapshots in the job's directory, loads their _metadata, and sets s.view.
func (s *starter) scan(ctx context.Context) error {
	listed, err := ListJob(ctx, s.Blobs, s.Job)
	if err != nil {
		return err
	}
	dirs := listed.Checkpoints
	s.dirs, s.listed = dirs, listed
	v := &view{history: s.ledger.history(), exactlyOnce: s.ExactlyOnceSinks, receipts: listed.receipts, opts: &s.StartOptions}
	err = concurrent.InOrder(ctx, concurrent.Window[int64]{Items: storage.Concurrency(s.Blobs)}, sortedKeys(dirs), s.scanDirectory,
		func(_ int64, f *found, err error) error {
			if f != nil {
				v.found = append(v.found, *f)
			}
			return err
		})
	if err != nil {
		return err
	}
	s.view = v
	killpoint.Reach("start.listed")
	refs := v.readable()
	for _, r := range v.receipts {
		if len(v.found) == 0 || r.ID >= v.found[len(v.found)-1].ref.ID { // Recovery may have to refuse in its name.
			refs = append(refs, r)
		}
	}
	if v.needsOmitted(refs) {
		return s.expandLedger(ctx)
	}
	return nil
}

// scanDirectory returns the checkpoint in a listed directory, or nil if the directory holds none.
func (s *starter) scanDirectory(ctx context.Context, id int64) (*found, error) {
	files, dir := s.dirs[id], snapshot.CheckpointDir(s.Job, id)
	if !has(files, snapshot.MetadataName) {
		return nil, nil // _metadata is written last and deleted first, so the other files are no snapshot.
	}
	meta, err := snapshot.Load(ctx, s.Blobs, dir)
	f := &found{ref: Ref{ID: id, Path: dir}, meta: meta, err: err}
	switch {
	case err == nil:
		f.ref = RefOf(meta, dir)
	case missing(err):
		return nil, nil // the previous attempt deleted it after the listing
	case !unreadable(err):
		return nil, err // The storage has failed. Skipping the directory could hide the newest checkpoint.
	}
	if has(files, snapshot.MarkerName) {
		if f.committed, err = hasMarker(ctx, s.Blobs, dir, f.ref); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// expandLedger gives the view the records that the ledger's summary omits.
func (s *starter) expandLedger(ctx context.Context) error {
	if err := s.ledger.expand(ctx); err != nil {
		return s.refuseLedger(err)
	}
	s.view.history = s.ledger.history()
	return nil
}

// readable returns the snapshots in the job's directory whose _metadata was read.
func (v *view) readable() []Ref {
	var refs []Ref
	for _, f := range v.found {
		if f.meta != nil {
			refs = append(refs, f.ref)
		}
	}
	return refs
}

// RefOf returns the Ref of the snapshot m in dir.
func RefOf(m *snapshot.Metadata, dir string) Ref {
	return Ref{Lineage: m.Lineage, Attempt: m.Attempt, ID: m.ID, Path: dir}
}

// load loads a candidate and checks that all of its files are there.
func (s *starter) load(ctx context.Context, c candidate) (origin, error) {
	switch {
	case c.found == nil && c.ref.External:
		return s.loadExternal(ctx, c.ref.Path, &c.ref)
	case c.found == nil:
		return origin{}, fmt.Errorf("%s in %s: %w: %w", c.ref.Path, s.Blobs, snapshot.ErrNotSnapshot, storage.ErrNotFound)
	case c.found.err != nil:
		return origin{}, c.found.err
	}
	if err := checkFiles(ctx, s.Blobs, c.ref.Path, c.found.meta); err != nil {
		return origin{}, err
	}
	return origin{found: c.found, blobs: s.Blobs, dir: c.ref.Path}, nil
}

// loadVerified loads a candidate and verifies its checksums. Corruption must be found before the
// restored record is written, because no fallback is possible afterwards.
func (s *starter) loadVerified(ctx context.Context, c candidate) (origin, error) {
	from, err := s.load(ctx, c)
	if err == nil && !from.ref.External {
		from.blobs, from.copy = s.BlobsFor(from.dir, from.meta)
	}
	if err == nil {
		err = s.verify(ctx, from)
	}
	failedOtherwise := err != nil && !corrupt(err)
	if c.elsewhere == nil || failedOtherwise {
		return from, err
	}
	// The external snapshot has the same identity. If its kind differs, it is a savepoint that was made from this
	// checkpoint and may hold edits. It therefore wins, and the checkpoint replaces it only if it is permanently gone
	// or corrupt, not after a failure of its storage.
	other, failed := s.loadVerified(ctx, candidate{ref: *c.elsewhere, named: true})
	switch {
	case failed == nil && (err != nil || other.meta.Kind != from.meta.Kind):
		return other, nil //nolint:nilerr // The copy replaces the corrupt snapshot.
	case failed != nil && err == nil && !corrupt(failed) && !errors.Is(failed, errReplaced):
		return origin{}, failed
	case failed != nil && err == nil:
		s.Logger.Warn("the snapshot that -s has named cannot be used; restoring its original in the job's directory, without any edits", "snapshot", c.elsewhere.String(), "error", failed)
	}
	return from, err
}

// verify reads all data files and compares their checksums.
func verify(ctx context.Context, o origin) error {
	return snapshot.Verify(ctx, o.blobs, o.dir, o.meta)
}

// verifyForRestore is verify by means of StartOptions.Verify, if that is set.
func (s *starter) verifyForRestore(ctx context.Context, o origin) error {
	killpoint.Reach("start.load")
	if s.Verify == nil {
		return verify(ctx, o)
	}
	pending := len(s.view.unproven(o.found)) > 0
	chosen := download.Snapshot{Blobs: o.blobs, Dir: o.dir, Meta: o.meta, Copy: o.copy, Pending: pending}
	return s.Verify(ctx, s.claim, chosen)
}

// loadExternal loads a snapshot by its user-facing path. If named is not nil, the path comes from
// the ledger and must still hold that snapshot: the user did not ask for a different snapshot, and
// its committables were never checked.
func (s *starter) loadExternal(ctx context.Context, userPath string, named *Ref) (origin, error) {
	if s.OpenPath == nil {
		return origin{}, errNoOpenPath
	}
	blobs, dir, err := s.OpenPath(userPath)
	if err != nil {
		return origin{}, err
	}
	dir = snapshot.Dir(dir)
	meta, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return origin{}, err
	}
	f := &found{meta: meta, ref: RefOf(meta, userPath)}
	f.ref.External = true
	if named != nil && !f.ref.Same(*named) {
		return origin{}, fmt.Errorf("%w: id %d of attempt %d, written by job %s", errReplaced, meta.ID, meta.Attempt, meta.Job)
	}
	if err := checkFiles(ctx, blobs, dir, meta); err != nil {
		return origin{}, err
	}
	if f.committed, err = hasMarker(ctx, blobs, dir, f.ref); err != nil {
		return origin{}, err
	}
	return origin{found: f, blobs: blobs, dir: dir}, nil
}

// checkFiles checks that the data files of a snapshot exist and have the sizes in its _metadata.
func checkFiles(ctx context.Context, blobs storage.Blobs, dir string, m *snapshot.Metadata) error {
	sizes, shared := map[string]int64{}, len(m.SharedFiles(dir)) > 0
	list := func(in string) error {
		return blobs.List(ctx, in+"/", func(name string, size int64) error {
			sizes[name] = size
			return nil
		})
	}
	err := list(dir)
	if err == nil && shared {
		err = list(snapshot.SharedDir(path.Dir(dir)))
	}
	if err != nil {
		return fmt.Errorf("list snapshot %s in %s: %w", dir, blobs, err)
	}
	for _, f := range m.Files {
		name := f.Stored()
		size, ok := sizes[path.Join(dir, name)]
		switch {
		case !ok && snapshot.IsShared(f.Name):
			return fmt.Errorf("%w: %s in %s: data file %s is missing; it is shared between the job's checkpoints. Put it back; or, if this is a copy, take a savepoint instead, which has all its files in its own directory", errIncomplete, dir, blobs, name)
		case !ok:
			return fmt.Errorf("%w: %s in %s: data file %s is missing", errIncomplete, dir, blobs, name)
		case f.Pack != "" && size < f.Offset+f.Size:
			return fmt.Errorf("%w: %s in %s: data file %s has %d bytes, not at least %d", errIncomplete, dir, blobs, name, size, f.Offset+f.Size)
		case f.Pack == "" && size != f.Size:
			return fmt.Errorf("%w: %s in %s: data file %s has %d bytes, not %d", errIncomplete, dir, blobs, f.Name, size, f.Size)
		}
	}
	return nil
}

// CompareCommittables orders committables by checkpoint and subtask.
func CompareCommittables(a, b snapshot.Committable) int {
	return cmp.Or(cmp.Compare(a.Checkpoint, b.Checkpoint), cmp.Compare(a.Subtask, b.Subtask))
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
