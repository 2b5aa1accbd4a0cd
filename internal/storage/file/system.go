package file

import (
	"errors"
	"io/fs"
	"os"
	"runtime"
)

// system holds the calls whose rules differ between operating systems and file
// systems. Tests replace the calls to enforce the rules of Windows and NFS.
type system struct {
	// sync flushes a file or a directory to stable storage. A file must be open for
	// writing, because Windows refuses to flush a read-only handle.
	sync func(*os.File) error
	// syncsDirs is false on Windows, which refuses to flush a directory. There the
	// durability of a new name depends on the journal of the file system.
	syncsDirs bool
	// tryLock locks a file without waiting and returns errHeld on a conflict. NFS
	// maps the call to a byte-range lock, so an exclusive lock needs a file that is
	// open for writing and a shared lock needs a file that is open for reading.
	tryLock func(*os.File, lockMode) error
	// The remaining calls are those of package os. NFS may answer them from its
	// cache of missing names, so callers go through confirmAbsence.
	open     func(string) (*os.File, error)
	readFile func(string) ([]byte, error)
	readDir  func(string) ([]fs.DirEntry, error)
	stat     func(string) (fs.FileInfo, error)
}

type lockMode int

const (
	shared lockMode = iota
	exclusive
)

func hostSystem() system {
	return system{
		sync: (*os.File).Sync, syncsDirs: runtime.GOOS != "windows", tryLock: tryLock,
		open: os.Open, readFile: os.ReadFile, readDir: os.ReadDir, stat: os.Stat,
	}
}

// syncDir makes the entries of dir durable, where the system can do so.
func (s system) syncDir(dir string) error {
	if !s.syncsDirs {
		return nil
	}
	d, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // A concurrent Delete removed the directory.
	}
	if err != nil {
		return err
	}
	return errors.Join(s.sync(d), d.Close())
}
