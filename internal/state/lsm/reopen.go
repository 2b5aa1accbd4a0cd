package lsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/state/spill"
)

// entryGrowth is about how many times as much memory entries take as their rows take in files.
const entryGrowth = 4

// IsWorthReopening reports whether stored databases have too many rows in groups for a small store. If not, a store
// that reads them like any other snapshot needs no database.
func (d *Disk) IsWorthReopening(groups keygroup.Range, stored []*Stored) bool {
	return storedBytes(groups, stored)*entryGrowth > d.budget.Small()
}

// storedBytes estimates the size of the files that hold groups.
func storedBytes(groups keygroup.Range, stored []*Stored) (total int64) {
	for _, s := range stored {
		var size int64
		if s.Overlay != nil {
			size = s.Overlay.Size
		}
		for _, f := range s.Files {
			size += f.Size
		}
		total += size * int64(groups.Intersect(s.Groups).Len()) / int64(s.Groups.Len())
	}
	return total
}

// Reopen restores a tier with the rows of groups from stored databases; stored must not be empty.
// The database that covers the most of these key groups is opened directly, and its other key
// groups are excised. The rows from the remaining databases are bulk-loaded.
func (d *Disk) Reopen(ctx context.Context, name string, groups keygroup.Range, stored []*Stored) (*Tier, error) {
	select {
	case d.restores <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-d.restores }()
	staysOpen := !d.o.parks() || storedBytes(groups, stored) > d.maxParked
	if staysOpen {
		return d.reopen(ctx, name, groups, stored, forStore)
	}
	own, err := d.reopen(ctx, name, groups, stored, forUpdate)
	if err != nil {
		return nil, err
	}
	t, err := d.parkRestored(own)
	if err != nil {
		return nil, baseOf(groups, stored).explainCopy(ctx, err)
	}
	return t, nil
}

// baseOf returns the database that covers the most of groups.
func baseOf(groups keygroup.Range, stored []*Stored) *Stored {
	base := stored[0]
	for _, s := range stored[1:] {
		if groups.Intersect(s.Groups).Len() > groups.Intersect(base.Groups).Len() {
			base = s
		}
	}
	return base
}

func (d *Disk) reopen(ctx context.Context, name string, groups keygroup.Range, stored []*Stored, r role) (*Tier, error) {
	base := baseOf(groups, stored)
	if err := base.check(ctx); err != nil {
		return nil, err
	}
	dir := d.newDir(name)
	if err := base.copyTo(ctx, d.fs, dir, d.o.Downloads); err != nil {
		return nil, errors.Join(err, d.fs.RemoveAll(dir))
	}
	t, err := d.openTier(name, dir, r)
	if err != nil {
		return nil, errors.Join(base.explainCopy(ctx, err), d.fs.RemoveAll(dir))
	}
	t.stored = base.nativeFiles()
	t.patched.Store(slices.ContainsFunc(stored, func(s *Stored) bool { return s.patched }))
	t.spilled.Store(slices.ContainsFunc(stored, func(s *Stored) bool { return s.spilled }))
	if err := t.cut(ctx, groups, base.Groups); err != nil {
		t.Close()
		return nil, base.explainCopy(ctx, err)
	}
	if err := t.loadOverlay(ctx, groups.Intersect(base.Groups), base); err != nil {
		t.Close()
		return nil, err
	}
	for _, s := range stored {
		if part := groups.Intersect(s.Groups); s != base && part.Len() > 0 {
			if err := t.loadFrom(ctx, part, s); err != nil {
				t.Close()
				return nil, err
			}
		}
	}
	if err := t.compactBacklog(ctx); err != nil {
		t.Close()
		if ctx.Err() != nil { // A canceled wait is no fault of the disk.
			return nil, err
		}
		return nil, base.explainCopy(ctx, err)
	}
	return t, nil
}

// check validates the manifest against the list of tables. It reads only the manifest. It must run
// first, because compactions change the tables once the database is open.
func (s *Stored) check(ctx context.Context) error {
	v, err := OpenSnapshot(ctx, s)
	if err != nil {
		return err
	}
	return v.Close()
}

// explainCopy returns the cause of an error of the local copy of s. A corrupt snapshot ends the job, whereas a restart
// replaces a corrupt copy. So after an error that reports corruption, explainCopy reads the snapshot itself.
func (s *Stored) explainCopy(ctx context.Context, local error) error {
	if !pebble.IsCorruptionError(local) {
		return onDisk(local)
	}
	v, err := OpenSnapshot(ctx, s)
	if err != nil {
		return err
	}
	err = v.scan(nil, func(_, _ []byte) error { return nil })
	return cmp.Or(errors.Join(err, v.Close()), onDisk(local))
}

// cut excises the rows outside groups; there holds the key groups that the database may have. It
// always changes the database: until the first change Pebble has no manifest open, and
// DB.Checkpoint would write an empty manifest.
func (t *Tier) cut(ctx context.Context, groups, there keygroup.Range) error {
	// All rows of entries precede all rows of spilled collections, and both are in the order of key groups. So one
	// range covers the entries above groups and the collections below them.
	outside := []pebble.KeyRange{{Start: groupKey(groups.Last + 1), End: spill.GroupKey(groups.First)}}
	if there.First < groups.First {
		outside = append(outside, pebble.KeyRange{Start: groupKey(0), End: groupKey(groups.First)})
	}
	if there.Last > groups.Last && t.spilled.Load() {
		outside = append(outside, pebble.KeyRange{Start: spill.GroupKey(groups.Last + 1), End: lastKey})
	}
	for _, r := range outside {
		if err := t.db.Excise(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// loadOverlay bulk-loads the rows of groups from the overlay of s.
func (t *Tier) loadOverlay(ctx context.Context, groups keygroup.Range, s *Stored) error {
	over, err := openStoredOverlay(ctx, s)
	if err != nil {
		return err
	}
	l := bulkLoad{tier: t}
	for g := groups.First; g <= groups.Last; g++ {
		if err := l.copyOverlayRows(over, g); err != nil {
			l.Abort()
			return err
		}
	}
	return l.Commit()
}

func (l *bulkLoad) copyOverlayRows(over *overlay, group int) error {
	rows, err := over.rows(group)
	for i := 0; i < len(rows) && err == nil; i++ {
		if r := rows[i]; len(r.row) == 0 {
			err = l.Delete(r.key)
		} else {
			err = l.Put(r.key, r.row)
		}
	}
	return err
}

// loadFrom bulk-loads the rows of groups from a stored database. Copying a row takes a few
// microseconds, so the key groups are split among the processors.
func (t *Tier) loadFrom(ctx context.Context, groups keygroup.Range, s *Stored) error {
	if err := t.flush(); err != nil {
		return err
	}
	n := min(runtime.GOMAXPROCS(0), cap(t.disk.streams), groups.Len())
	parts := make([]bulkLoad, n)
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range parts {
		parts[i].tier = t
		part := keygroup.Range{First: groups.First + i*groups.Len()/n, Last: groups.First + (i+1)*groups.Len()/n - 1}
		wg.Go(func() { errs[i] = t.disk.Stream(ctx, func() error { return parts[i].copyFrom(ctx, part, s) }) })
	}
	wg.Wait()
	all := bulkLoad{tier: t}
	for i := range parts {
		all.files = append(all.files, parts[i].files...)
	}
	err := errors.Join(errs...)
	if err != nil {
		all.Abort()
	} else {
		err = all.Commit()
	}
	if err != nil {
		return fmt.Errorf("load key groups %v: %w", groups, err)
	}
	return nil
}

// copyFrom writes the rows of key groups of a stored database to the load's files.
func (l *bulkLoad) copyFrom(ctx context.Context, groups keygroup.Range, s *Stored) error {
	v, err := OpenSnapshot(ctx, s)
	if err != nil {
		return err
	}
	// The files of a load must not overlap, so entries and elements get separate files.
	err = errors.Join(v.rows(groups, l.Put), l.end())
	for g := groups.First; g <= groups.Last && s.spilled && err == nil; g++ {
		err = v.scan(spill.GroupKey(g), l.Put)
	}
	return errors.Join(err, l.end(), v.Close())
}

// Stored returns the files that the tier was restored from, with their names in the snapshot.
func (t *Tier) Stored() []snapshot.NativeFile { return t.stored }

func (s *Stored) nativeFiles() []snapshot.NativeFile {
	files := make([]snapshot.NativeFile, len(s.Files))
	for i, f := range s.Files {
		files[i] = snapshot.NativeFile{Local: f.Local, File: f.Name}
	}
	return files
}
