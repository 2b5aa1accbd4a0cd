package savepoint

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Report is the result of Verify.
type Report struct {
	Path string `json:"path"`
	// Files and Bytes count the data files that were read, and Entries counts the entries that were
	// checked.
	Files   int   `json:"files"`
	Bytes   int64 `json:"bytes"`
	Entries int64 `json:"entries"`
	// Damage has one message for each problem found. It is empty if the snapshot is intact.
	Damage []string `json:"damage"`
	// Unread has one message for each operator whose state is in a backend format that this version
	// cannot read. Only the checksums of such state are verified.
	Unread []string `json:"unread,omitempty"`
}

// Verify reads the whole snapshot at path, a few MiB at a time, and checks that:
//
//   - all checksums match;
//   - the commit marker, which has no checksum, identifies this snapshot, if there is a marker;
//   - all files are well formed;
//   - each stored state matches its description in _metadata, and has as many entries as its header
//     says;
//   - each key appears once, in the right key group and in order.
//
// It does not decode values. If progress is not nil, Verify calls it with the number of bytes read
// so far and the total. Corruption is listed in the report. An error means that Verify could not
// run to the end: there is no snapshot, its format is too new, the storage failed or ctx was
// canceled.
func Verify(ctx context.Context, path string, progress func(done, total int64)) (*Report, error) {
	blobs, dir, err := locate(path)
	if err != nil {
		return nil, err
	}
	return VerifyIn(ctx, blobs, dir, progress)
}

// VerifyIn is like Verify for a snapshot in any storage. dir is relative to the storage.
func VerifyIn(ctx context.Context, blobs storage.Blobs, dir string, progress func(done, total int64)) (*Report, error) {
	m, err := snapshot.Salvage(ctx, blobs, dir)
	v := &verifier{ctx: ctx, progress: progress, bad: map[string]bool{}, patched: map[*snapshot.Operator]bool{}, report: &Report{Path: location.Join(blobs.String(), dir), Damage: []string{}}}
	if errors.Is(err, ErrNotSnapshot) && m == nil && errors.Is(err, storage.ErrNotFound) || errors.Is(err, ErrNewer) {
		return nil, err
	}
	if v.recordCorruption(err) != nil {
		return nil, err
	}
	if m == nil {
		return v.report, nil
	}
	if err := v.recordCorruption(m.LoadLists(ctx, blobs, dir)); err != nil {
		return nil, err
	}
	v.s = &Snapshot{meta: m, blobs: blobs, dir: dir, files: map[string]*snapshot.FileReader{}}
	for _, f := range m.Files {
		v.total += 2 * f.Size
	}
	v.report.Files = len(snapshot.StoredFiles(m.Files))
	v.operators()
	if err := v.checkMarker(); err != nil {
		return nil, err
	}
	for _, f := range m.Files {
		if err := v.file(f); err != nil {
			return nil, err
		}
	}
	if err := v.databases(); err != nil {
		return v.report, err
	}
	return v.report, v.chains()
}

// chains checks that the patches in deltas can be applied to the older files. It adds nothing to
// the report of a snapshot that has other damage.
func (v *verifier) chains() error {
	for i := range v.s.meta.Operators {
		op := &v.s.meta.Operators[i]
		for j := range op.Subtasks {
			if sub := &op.Subtasks[j]; v.patched[op] && len(sub.Deltas) > 0 && len(v.report.Damage) == 0 {
				if err := v.recordCorruption(v.chain(op, sub)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (v *verifier) chain(op *snapshot.Operator, sub *snapshot.Subtask) error {
	locations, err := v.s.chainLocations(v.ctx, op, sub)
	if err != nil {
		return err
	}
	for _, p := range locations {
		sc, err := p.scan(v.ctx, op.ID) // It merges the files.
		if err != nil {
			return err
		}
		sc.Close()
	}
	return nil
}

// checkMarker checks the commit marker, if there is one. A marker that does not identify this
// snapshot has no effect.
func (v *verifier) checkMarker() error {
	b, err := v.s.blobs.Get(v.ctx, path.Join(v.s.dir, snapshot.MarkerName))
	switch {
	case errors.Is(err, storage.ErrNotFound):
		return nil
	case err == nil && !snapshot.IsMarkerOf(b, v.s.meta.Lineage, v.s.meta.Attempt, v.s.meta.ID):
		v.reportf("%s is corrupt or belongs to another snapshot: it is ignored, and the snapshot's committables count as not committed", snapshot.MarkerName)
	}
	return err
}

// databases checks the entries of state that is stored in a backend's own files.
func (v *verifier) databases() error {
	for i := range v.s.meta.Operators {
		op := &v.s.meta.Operators[i]
		for j := range op.Subtasks {
			sub := &op.Subtasks[j]
			if sub.Native == nil || checkReadable(op) != nil || v.hasCorruptFile(sub) {
				continue
			}
			if err := v.recordCorruption(v.database(op, sub)); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasCorruptFile reports whether any of the subtask's files failed verification. The backend must
// not open such files.
func (v *verifier) hasCorruptFile(sub *snapshot.Subtask) bool {
	return slices.ContainsFunc(sub.DataFiles(), func(name string) bool { return v.bad[name] })
}

func (v *verifier) database(op *snapshot.Operator, sub *snapshot.Subtask) error {
	locations, err := v.s.databaseLocations(op, sub)
	if err != nil {
		return err
	}
	for _, p := range locations {
		at := fmt.Sprintf("operator %q, subtask %d, key group %d", op.ID, sub.Index, p.group)
		sc, err := p.scan(v.ctx, op.ID)
		if err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
		if _, err := v.sections(sc, at, p.group, op); err != nil {
			return err
		}
	}
	return nil
}

// verifier holds the state of one call of Verify.
type verifier struct {
	ctx         context.Context
	s           *Snapshot
	report      *Report
	progress    func(done, total int64)
	done, total int64
	// bad is true for the files that failed verification.
	bad map[string]bool
	// lacksShared is true once a file in the job's folder shared has been reported as missing.
	lacksShared bool
	// patched is true for the operators that have a section of patches.
	patched   map[*snapshot.Operator]bool
	key, last []byte
}

// recordCorruption adds err to the report and returns nil if err describes corruption. It returns
// other errors, such as storage failures.
func (v *verifier) recordCorruption(err error) error {
	switch {
	case err == nil:
		return nil
	case v.ctx.Err() != nil:
		return context.Cause(v.ctx)
	case !snapshot.IsCorrupt(err):
		return err
	}
	for _, d := range strings.Split(err.Error(), "\n") {
		// Files are read twice, for their checksum and their structure.
		if !slices.Contains(v.report.Damage, d) {
			v.report.Damage = append(v.report.Damage, d)
		}
	}
	return nil
}

func (v *verifier) reportf(format string, args ...any) {
	v.report.Damage = append(v.report.Damage, fmt.Sprintf(format, args...))
}

func (v *verifier) read(n int64) {
	v.done += n
	if v.progress != nil {
		v.progress(v.done, v.total)
	}
}

// operators runs the checks that need only _metadata.
func (v *verifier) operators() {
	m := v.s.meta
	if m.KeyHash != keygroup.HashName {
		v.reportf("keys are hashed with %q, which this version does not support", m.KeyHash)
	}
	ids := map[string]bool{}
	for i := range m.Operators {
		op := &m.Operators[i]
		if ids[op.ID] {
			v.reportf("operator %q is listed twice", op.ID)
		}
		ids[op.ID] = true
		if err := checkReadable(op); err != nil {
			v.report.Unread = append(v.report.Unread, err.Error())
		}
		if len(op.States) > 0 && (op.KeyFormat == nil || keygroup.Check(max(op.Parallelism, 1), op.MaxParallelism) != nil) {
			v.reportf("operator %q has keyed state but no valid key format and max parallelism", op.ID)
		}
		v.subtasks(op)
	}
}

func (v *verifier) subtasks(op *snapshot.Operator) {
	last := -1
	for _, sub := range op.Subtasks {
		if sub.Index <= last || sub.Index >= max(op.Parallelism, 1) {
			v.reportf("operator %q: subtask %d is out of order, or not below the parallelism %d", op.ID, sub.Index, op.Parallelism)
		}
		last = sub.Index
		for _, l := range sub.Lists {
			if err := checkList(l); err != nil {
				v.reportf("operator %q, subtask %d, state %q: %v", op.ID, sub.Index, l.Name, err)
			}
		}
	}
}

func checkList(l snapshot.ListState) error {
	if _, ok := listKinds[l.Kind]; !ok {
		return fmt.Errorf("unknown kind %q", l.Kind)
	}
	if l.Kind != snapshot.BroadcastMap {
		return nil
	}
	for _, rest := range l.Items {
		for len(rest) > 0 {
			_, after, err := snapshot.Item(rest, l.Key.Size)
			if err == nil {
				_, after, err = snapshot.Item(after, l.Format.Size)
			}
			if err != nil {
				return err
			}
			rest = after
		}
	}
	return nil
}

// file checks the checksum of a file, then its content.
func (v *verifier) file(f snapshot.File) error {
	v.report.Bytes += f.Size
	end := v.done + 2*f.Size
	defer func() { v.read(end - v.done) }()
	name := path.Join(v.s.dir, f.Name)
	err := snapshot.VerifyFile(v.ctx, v.s.blobs, name, f, v.read)
	v.bad[f.Name] = err != nil
	isMissing := errors.Is(err, storage.ErrNotFound)
	if isMissing && snapshot.IsShared(f.Name) && !v.lacksShared {
		v.lacksShared = true // A copy lacks all shared files, and one piece of advice is enough.
		err = fmt.Errorf("%w; the job's checkpoints share this file, so copy the job's whole directory, or take a savepoint", err)
	}
	if err := v.recordCorruption(err); err != nil {
		return err
	}
	if isMissing {
		return nil // a missing file has no structure to check
	}
	native, owners := v.owners(f.Name)
	if native || f.IsList() {
		return nil
	}
	if len(owners) == 0 {
		v.reportf("data file %s belongs to no operator", f.Name)
	}
	r, err := v.s.file(v.ctx, f.Name)
	if err != nil {
		return v.recordCorruption(err)
	}
	for _, g := range r.Groups() {
		if err := v.group(r, f.Name, g, owners); err != nil {
			return err
		}
		v.read(f.Size / int64(len(r.Groups())))
	}
	return nil
}

// owner is an operator's subtask whose state a file holds.
type owner struct {
	op  *snapshot.Operator
	sub *snapshot.Subtask
}

func (v *verifier) owners(file string) (native bool, owners []owner) {
	for i := range v.s.meta.Operators {
		op := &v.s.meta.Operators[i]
		for j := range op.Subtasks {
			sub := &op.Subtasks[j]
			if slices.Contains(sub.DataFiles(), file) {
				owners, native = append(owners, owner{op, sub}), native || sub.Native != nil
			}
		}
	}
	return native, owners
}

// group checks a key group of a file.
func (v *verifier) group(r *snapshot.FileReader, file string, g int, owners []owner) error {
	total, ids, err := r.CheckGroup(v.ctx, g)
	if err != nil {
		if err := v.recordCorruption(err); err != nil {
			return err
		}
	}
	whole, raw := err == nil, uint64(0)
	for i, id := range ids {
		at := fmt.Sprintf("%s: key group %d, operator %q", file, g, id)
		o := slices.IndexFunc(owners, func(o owner) bool { return o.op.ID == id })
		switch {
		case slices.Contains(ids[:i], id):
			v.reportf("%s: the operator appears twice", at)
			continue
		case o < 0:
			v.reportf("%s: %s does not list the operator, or lists another file for its state", at, snapshot.MetadataName)
			whole = false
			continue
		}
		op, sub := owners[o].op, owners[o].sub
		if p, m := op.Parallelism, op.MaxParallelism; keygroup.Check(p, m) == nil && !keygroup.RangeOf(sub.Index, p, m).Contains(g) {
			v.reportf("%s: the key group does not belong to subtask %d at parallelism %d and max parallelism %d", at, sub.Index, p, m)
		}
		n, err := v.sections(r.Scan(v.ctx, g, op.ID), at, g, op)
		raw += n
		if err != nil {
			whole = false
			if err := v.recordCorruption(err); err != nil {
				return err
			}
		}
	}
	if whole && raw != total {
		v.reportf("%s: key group %d has %d bytes, its end marker says %d", file, g, raw, total)
	}
	return nil
}
