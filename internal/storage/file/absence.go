package file

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// confirmAbsence calls find, which looks up path. If path seems to be missing, it makes the system forget that answer,
// and calls find again.
//
// A client of NFS remembers a missing name until it notices a change of the name's directory, and by default it asks
// for the directory's attributes only every 30 to 60 s; see "Directory entry caching" in nfs(5). A fenced attempt
// would overlook the next record of the ledger for that long. Opening the directory makes the client ask at once,
// unless the mount has the option nocto. Unlike a listing, that costs the same in a directory of any size.
func (s system) confirmAbsence(path string, find func() error) error {
	err := find()
	parent := filepath.Dir(path)
	if !errors.Is(err, fs.ErrNotExist) || parent == path {
		return err
	}
	dir, openErr := s.openCurrent(parent) // The remembered name may be that of a parent.
	switch {
	case errors.Is(openErr, fs.ErrNotExist):
		return err
	case errors.Is(openErr, fs.ErrPermission): // A user may be allowed to search a directory, but not to read it.
	case openErr != nil: // The absence is unconfirmed, and must not pass for a ledger without a newer claim.
		return openErr
	default:
		_ = dir.Close() // Nothing was written.
	}
	return find()
}

// openCurrent is os.Open with confirmAbsence.
func (s system) openCurrent(path string) (f *os.File, err error) {
	err = s.confirmAbsence(path, func() (err error) {
		f, err = s.open(path)
		return err
	})
	return f, err
}

// readFileCurrent is os.ReadFile with confirmAbsence.
func (s system) readFileCurrent(path string) (data []byte, err error) {
	err = s.confirmAbsence(path, func() (err error) {
		data, err = s.readFile(path)
		return err
	})
	return data, err
}

// readDirCurrent is os.ReadDir with confirmAbsence.
func (s system) readDirCurrent(path string) (entries []fs.DirEntry, err error) {
	err = s.confirmAbsence(path, func() (err error) {
		entries, err = s.readDir(path)
		return err
	})
	return entries, err
}

// statCurrent is os.Stat with confirmAbsence.
func (s system) statCurrent(path string) (info fs.FileInfo, err error) {
	err = s.confirmAbsence(path, func() (err error) {
		info, err = s.stat(path)
		return err
	})
	return info, err
}

// Stat is os.Stat, except that it does not trust a cached absence.
func Stat(path string) (fs.FileInfo, error) { return hostSystem().statCurrent(path) }
