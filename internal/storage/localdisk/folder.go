package localdisk

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/storage/file"
)

// stagingGrace is the age after which a folder that never got its final name counts as abandoned. Its process locks it
// within milliseconds, unless it is killed.
const stagingGrace = time.Minute

// Kind describes the folders that processes create for one purpose.
type Kind struct {
	// Root is the directory of the folders. It may also hold the files of other programs.
	Root string
	// Name is the pattern of a folder's name, in which "*" stands for a random string. Staging is the pattern of its
	// name until it is locked.
	Name, Staging string
	Perm          fs.FileMode
	// Owns reports whether an entry of a folder may be deleted. If it is nil, all entries may.
	Owns func(fs.DirEntry) bool
	// IsCache is true if a running process survives the loss of its folder. On a system without file locks, all
	// folders of a cache count as abandoned, and no other folder does.
	IsCache bool
}

// Folder is a directory that is locked while its process uses it. Its siblings are the other folders of its kind. It is
// safe for concurrent use.
type Folder struct {
	kind         Kind
	dir, staging string

	mu sync.Mutex
	// unlock is nil unless the folder is locked.
	unlock func() error
}

// NewFolder names a folder. It does not touch the disk.
func NewFolder(kind Kind) *Folder {
	id := RandomName()
	named := func(pattern string) string { return filepath.Join(kind.Root, strings.Replace(pattern, "*", id, 1)) }
	return &Folder{kind: kind, dir: named(kind.Name), staging: named(kind.Staging)}
}

// RandomName returns 32 random hexadecimal digits.
func RandomName() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // It cannot fail.
	return hex.EncodeToString(id[:])
}

// Dir returns the path of the folder.
func (f *Folder) Dir() string { return f.dir }

// Path returns the path of an entry of the folder.
func (f *Folder) Path(name string) string { return filepath.Join(f.dir, name) }

// Claim creates and locks the folder, unless that is done and no other program has removed it since.
func (f *Folder) Claim() error { return f.claim(file.New(f.kind.Root).LockDir) }

func (f *Folder) claim(lockDir func(name string) (unlock func() error, err error)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if exists(f.Path(file.LockName)) && f.unlock != nil {
		return nil
	}
	f.releaseLocked()
	lock := func(dir string) (err error) {
		f.unlock, err = lockDir(filepath.Base(dir))
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		return err
	}
	if exists(f.dir) {
		return lock(f.dir)
	}
	// Another process deletes a sibling that is not locked, so the folder gets its name last.
	err := os.MkdirAll(f.staging, f.kind.Perm)
	if err == nil {
		err = lock(f.staging)
	}
	if err == nil {
		err = os.Rename(f.staging, f.dir)
	}
	if err != nil {
		f.releaseLocked()
		_ = f.kind.remove(f.staging) // The first error names the cause.
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// IsLocked reports whether this process holds the lock. It is always false on a system without file locks.
func (f *Folder) IsLocked() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unlock != nil
}

// Release leaves the folder to other processes, which may take its files and delete it.
func (f *Folder) Release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.releaseLocked()
}

func (f *Folder) releaseLocked() {
	if f.unlock != nil {
		_ = f.unlock() // The lock is free even after an error.
		f.unlock = nil
	}
}

// Remove deletes and releases the folder. It succeeds if the folder is already gone.
func (f *Folder) Remove() error {
	defer f.Release()
	return f.kind.remove(f.dir)
}

// Siblings returns the paths of the other folders of the kind, including those that were left under their staging name.
func (f *Folder) Siblings() (dirs []string) {
	entries, _ := os.ReadDir(f.kind.Root) // Claim reports an unusable root.
	for _, e := range entries {
		dir := filepath.Join(f.kind.Root, e.Name())
		if dir != f.dir && f.kind.includes(e) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func (k *Kind) includes(e fs.DirEntry) bool {
	if !e.IsDir() {
		return false
	}
	if !matches(k.Staging, e.Name()) {
		return matches(k.Name, e.Name())
	}
	info, err := e.Info()
	return err == nil && time.Since(info.ModTime()) > stagingGrace
}

func matches(pattern, name string) bool {
	prefix, suffix, _ := strings.Cut(pattern, "*")
	rest, ok := strings.CutPrefix(name, prefix)
	return ok && strings.HasSuffix(rest, suffix)
}

// IsAbandoned reports whether the process of a sibling has ended or has released it.
func (f *Folder) IsAbandoned(sibling string) bool {
	err := file.New(f.kind.Root).CheckLock(filepath.Base(sibling))
	return err == nil || f.kind.IsCache && errors.Is(err, errors.ErrUnsupported)
}

// Abandoned returns the siblings for which IsAbandoned is true.
func (f *Folder) Abandoned() (dirs []string) {
	for _, sibling := range f.Siblings() {
		if f.IsAbandoned(sibling) {
			dirs = append(dirs, sibling)
		}
	}
	return dirs
}

// RemoveSibling deletes an abandoned sibling. Several processes may do so at once.
func (f *Folder) RemoveSibling(sibling string) error { return f.kind.remove(sibling) }

// remove deletes the lock last, so that a folder which its process is deleting does not seem abandoned.
func (k *Kind) remove(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, e := range entries {
		if e.Name() != file.LockName && (k.Owns == nil || k.Owns(e)) {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(dir, file.LockName)); err != nil {
		return err
	}
	_ = os.Remove(dir) // It may hold the files of another program.
	return nil
}
