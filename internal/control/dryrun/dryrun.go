// Package dryrun isolates a job from production for --dry-run. It replaces the sinks with local files,
// and copies the snapshot to restore. The engine then runs an ordinary job without checkpoints, which
// never learns the location of the production job.
package dryrun

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/internal/storage/location"
)

// Dir is the absolute path of the only directory to which a dry run writes.
type Dir string

// NewDir validates the value of the option. It creates nothing. checkpointDir is that of the
// production job, or "".
func NewDir(path, checkpointDir string) (Dir, error) {
	if location.IsURL(path) || strings.HasPrefix(path, "-") {
		return "", fmt.Errorf("%q is not a local directory: name a directory for the results, as in --dry-run rehearsal", path)
	}
	dir, err := location.Normalize(path)
	if err != nil {
		return "", err
	}
	if production, err := os.Stat(strings.TrimPrefix(checkpointDir, "file://")); err == nil && isWithin(dir, production) {
		return "", fmt.Errorf("%s is in the checkpoint directory, to which a dry run must not write: name another directory", dir)
	}
	return Dir(dir), nil
}

// isWithin reports whether path, which need not exist, is the directory dir or is below it.
func isWithin(path string, dir fs.FileInfo) bool {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	if info, err := os.Stat(path); err == nil && os.SameFile(info, dir) {
		return true
	}
	parent := filepath.Dir(path)
	return parent != path && isWithin(parent, dir)
}

// work holds the files that RemoveWork deletes.
func (d Dir) work() string { return filepath.Join(string(d), ".work") }

// State returns the directory for the lsm backend.
func (d Dir) State() string { return filepath.Join(d.work(), "state") }

// Snapshot returns the path of the copy that CopySnapshot makes.
func (d Dir) Snapshot() string { return filepath.Join(d.work(), copyName) }

// Create creates the directory, or accepts an empty directory. RemoveWork must follow unless there is
// an error.
func (d Dir) Create() error {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(string(d), 0o770)
	}
	switch {
	case err != nil:
		return err
	case len(entries) > 0:
		return fmt.Errorf("%s is not empty: name a new directory, or remove the results of the earlier run", d)
	}
	return os.Mkdir(d.work(), 0o770) // Only one of several concurrent runs succeeds.
}

// RemoveWork deletes the copy of the snapshot and the local state.
func (d Dir) RemoveWork() error { return os.RemoveAll(d.work()) }
