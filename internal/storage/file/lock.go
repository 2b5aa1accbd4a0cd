package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// LockName is the name of the lock file in a locked directory. It stays when
// the lock is released: the lock is held by a process, not by the file.
const LockName = ".lock"

// LockedError reports that another process, or another part of this process, holds the lock of a
// directory.
type LockedError struct {
	// Dir is the directory.
	Dir string
	// Holder identifies the holder as recorded in the lock file, for example "host build-7, pid
	// 4711". It is "" if the file could not be read.
	Holder string
}

func (e *LockedError) Error() string {
	holder := e.Holder
	if holder == "" {
		holder = "unknown"
	}
	return fmt.Sprintf("%s is in use by another process (%s); stop it first, or use another directory", e.Dir, holder)
}

// LockDir locks a directory below the root, or the root itself if name is "", and creates the
// directory if needed. It does not wait: if the lock is held, it returns a *LockedError. The lock
// is released by unlock or when the process ends for any reason. If the operating system has no
// file locks, the error wraps errors.ErrUnsupported.
func (b *Blobs) LockDir(name string) (unlock func() error, err error) {
	if name != "" {
		if err := storage.CheckName(name); err != nil {
			return nil, err
		}
	}
	dir := filepath.Join(b.dir, filepath.FromSlash(name))
	if err := b.makeDir(dir); err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, withAdvice(dir, err))
	}
	f, err := os.OpenFile(filepath.Join(dir, LockName), os.O_RDWR|os.O_CREATE, 0o666&^b.denied)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, withAdvice(dir, err))
	}
	if err := b.lock(f); err != nil {
		defer f.Close()
		if errors.Is(err, errHeld) {
			return nil, &LockedError{Dir: dir, Holder: readHolder(f)}
		}
		return nil, fmt.Errorf("lock %s: %w", dir, withAdvice(dir, err))
	}
	if err := writeHolder(f); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, withAdvice(dir, err)), f.Close())
	}
	return func() error {
		return errors.Join(f.Truncate(0), f.Close()) // closing releases the lock
	}, nil
}

// lock tries twice, because a call of Holder takes a shared lock for a moment.
func (b *Blobs) lock(f *os.File) error {
	err := b.sys.tryLock(f, exclusive)
	if errors.Is(err, errHeld) {
		<-time.After(20 * time.Millisecond)
		err = b.sys.tryLock(f, exclusive)
	}
	return err
}

// Holder reports whether the lock of a directory below the root is held, and returns the holder as
// in LockedError. held is false if there is no lock file or the system has no file locks.
func (b *Blobs) Holder(name string) (holder string, held bool, err error) {
	err = b.CheckLock(name)
	if locked, ok := errors.AsType[*LockedError](err); ok {
		return locked.Holder, true, nil
	}
	if errors.Is(err, errors.ErrUnsupported) {
		return "", false, nil
	}
	return "", false, err
}

// CheckLock returns nil if a directory below the root is not locked, and a *LockedError if it is. If it has a lock file
// but the system has no file locks, the error wraps errors.ErrUnsupported. CheckLock writes nothing.
func (b *Blobs) CheckLock(name string) error {
	dir := filepath.Join(b.dir, filepath.FromSlash(name))
	f, err := b.sys.openCurrent(filepath.Join(dir, LockName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	// A shared lock conflicts with the holder's lock and needs only read access.
	err = b.sys.tryLock(f, shared)
	if errors.Is(err, errHeld) {
		return &LockedError{Dir: dir, Holder: readHolder(f)}
	}
	return err
}

var errHeld = errors.New("the lock is held by another process")

func writeHolder(f *os.File) error {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "host %s, pid %d\n", host, os.Getpid())
	return err
}

func readHolder(f *os.File) string {
	buf := make([]byte, 512)
	n, _ := f.ReadAt(buf, 0)
	holder, _, _ := strings.Cut(string(buf[:n]), "\n")
	return holder
}
