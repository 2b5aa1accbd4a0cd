package lsm

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/storage/file"
)

const (
	// lockedPrefix starts the names of directories that are locked or abandoned. It is distinctive
	// because the root may also hold the user's files.
	lockedPrefix = "weir-lsm-state-"
	// tempPrefix starts the names of directories that are being created or removed, and may be
	// unlocked for a moment.
	tempPrefix = "weir-lsm-temp-"
	// tempGrace is the age after which such a directory counts as abandoned.
	tempGrace = time.Minute
)

// ownedDir is a local directory that the next process removes if this process is killed.
type ownedDir struct {
	dir string
	// unlock and remove undo claim.
	unlock, remove func() error
}

// create removes the directories that killed processes left in root, and claims a new directory there.
func (d *ownedDir) create(root string, log *slog.Logger) error {
	locks := file.New(root)
	if err := sweep(locks, root, log); err != nil {
		return err
	}
	d.unlock = func() error { return nil }
	return d.claim(root, locks.LockDir)
}

// claim creates the directory below root. The directory gets its final name only once it is
// locked; otherwise another process would take it for abandoned.
func (d *ownedDir) claim(root string, lock func(name string) (unlock func() error, err error)) error {
	fresh, err := os.MkdirTemp(root, tempPrefix)
	if err != nil {
		return err
	}
	unlock, err := lock(filepath.Base(fresh))
	switch {
	case err == nil:
		d.unlock = unlock
	case !errors.Is(err, errors.ErrUnsupported): // without lock support no process can sweep it either
		return errors.Join(err, os.RemoveAll(fresh))
	}
	d.dir = filepath.Join(root, lockedPrefix+strings.TrimPrefix(filepath.Base(fresh), tempPrefix))
	d.remove = func() error {
		err := os.Rename(d.dir, fresh)
		if errors.Is(err, os.ErrNotExist) { // Another program has removed the directory.
			return nil
		}
		return errors.Join(err, os.RemoveAll(fresh))
	}
	if err := os.Rename(fresh, d.dir); err != nil {
		return errors.Join(err, os.RemoveAll(fresh), d.unlock())
	}
	return nil
}

// sweep removes the directories whose process has ended.
func sweep(root *file.Blobs, dir string, log *slog.Logger) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !maybeAbandoned(e) {
			continue
		}
		unlock, err := root.LockDir(e.Name())
		if err != nil {
			continue // in use
		}
		old := filepath.Join(dir, e.Name())
		log.Info("removing local state left by an earlier process", "dir", old)
		if err := errors.Join(os.RemoveAll(old), unlock()); err != nil {
			log.Warn("cannot remove local state left by an earlier process", "dir", old, "error", err)
		}
	}
	return nil
}

// maybeAbandoned reports whether the entry may be a directory that an ended process left.
func maybeAbandoned(e os.DirEntry) bool {
	if strings.HasPrefix(e.Name(), lockedPrefix) {
		return true
	}
	info, err := e.Info()
	return err == nil && strings.HasPrefix(e.Name(), tempPrefix) && time.Since(info.ModTime()) > tempGrace
}
