package localdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrNotPrivate is wrapped by the error for a directory whose entries another user can replace.
var ErrNotPrivate = errors.New("other users can replace the files in it")

// othersWrite is the permission of all users to change a directory.
const othersWrite = 0o002

// CheckPrivate returns an error that wraps ErrNotPrivate if any user could replace a folder that the process creates in
// the existing directory dir. The members of a directory's group are trusted. So is a mount point with all that is above
// it, because containers get their volumes with the mode 0777.
func CheckPrivate(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil {
			return err
		}
		parent, err := os.Stat(filepath.Dir(dir))
		if err != nil || isMountPoint(info, parent) {
			return err
		}
		if info.Mode()&othersWrite != 0 && info.Mode()&fs.ModeSticky == 0 {
			return fmt.Errorf("every user may write to %s, so %w: run chmod +t or chmod o-w on it, or choose another directory", dir, ErrNotPrivate)
		}
		// In a directory such as /tmp, anyone may have created this one before the job's first start.
		if parent.Mode()&othersWrite != 0 && !IsOwn(info) && !isRoots(info) {
			return fmt.Errorf("%s belongs to another user, so %w: choose another directory", dir, ErrNotPrivate)
		}
	}
	return nil
}
