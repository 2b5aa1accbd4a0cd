package localcopy

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/storage/file"
)

// folder is the directory of one process. Its siblings are those of the other processes of the job. It
// is safe for concurrent use.
type folder struct {
	// root is the configured directory, which may also hold files of other jobs and programs.
	root string
	// prefix begins name and the names of the siblings.
	prefix, name string

	mu sync.Mutex
	// unlock is nil unless the folder is locked.
	unlock func() error
	// abandoned holds the siblings that were not locked at the last sweep.
	abandoned map[string]bool
}

// newFolder names a folder for the job at a location. It does not create the folder.
func newFolder(root, location string) *folder {
	prefix := "weir-copy-" + digest(location)[:16] + "-"
	return &folder{root: root, prefix: prefix, name: prefix + randomName()}
}

func randomName() string { return digest(rand.Text()) }

// isOurs reports whether this package may have chosen a name. Nothing else is ever deleted.
func isOurs(name string) bool {
	return len(name) == digestLen && strings.Trim(name, "0123456789abcdef") == ""
}

func (f *folder) path(name string) string { return filepath.Join(f.root, f.name, name) }

// claim creates and locks the folder, unless that is done and no other program has removed it since.
func (f *folder) claim() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, err := os.Stat(f.path(file.LockName))
	if err == nil && f.unlock != nil {
		return nil
	}
	f.releaseLocked()
	if _, err := os.Stat(f.path("")); err == nil {
		return f.acquireLocked(f.name)
	}
	// A sweep of another worker deletes a sibling that is not locked, so the folder gets its name last.
	staging := f.name + ".new"
	err = f.acquireLocked(staging)
	if err == nil {
		err = os.Rename(filepath.Join(f.root, staging), f.path(""))
	}
	if err != nil {
		f.releaseLocked()
		_ = f.removeFolder(staging) // The first error names the cause.
	}
	return err
}

// acquireLocked creates a folder below the root, and locks it if the system has file locks.
func (f *folder) acquireLocked(folder string) (err error) {
	f.unlock, err = file.New(f.root).LockDir(folder)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// release lets other processes delete the folder.
func (f *folder) release() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.releaseLocked()
}

func (f *folder) releaseLocked() {
	if f.unlock != nil {
		_ = f.unlock() // The lock is free even after an error.
		f.unlock = nil
	}
}

// files returns the names of our files in a folder below the root. An unreadable folder has none.
func (f *folder) files(folder string) (names []string) {
	entries, _ := os.ReadDir(filepath.Join(f.root, folder))
	for _, e := range entries {
		if e.Type().IsRegular() && isOurs(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

func (f *folder) siblings() (names []string) {
	entries, _ := os.ReadDir(f.root) // claim reports an unusable root.
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), f.prefix)
		if ok && e.IsDir() && isOurs(rest) && e.Name() != f.name {
			names = append(names, e.Name())
		}
	}
	return names
}

// holds reports whether a folder below the root has a file of the right size for the item.
func (f *folder) holds(folder string, it item) bool {
	info, err := os.Lstat(filepath.Join(f.root, folder, it.key))
	return err == nil && info.Size() == localSize(it.Size)
}

// missing returns the items that the folder lacks.
func (f *folder) missing(set items) items {
	missing := items{}
	for key, it := range set {
		if !f.holds(f.name, it) {
			missing[key] = it
		}
	}
	return missing
}

// adopt takes the missing items from the siblings that have them.
func (f *folder) adopt(set items) {
	missing := f.missing(set)
	// The workers of a machine start together. If another one adopts the files of a sibling and deletes
	// it during the first pass, the second pass finds the files in that worker's folder.
	for range 2 {
		for _, sibling := range f.siblings() {
			for key, it := range missing {
				if f.holds(sibling, it) && f.take(sibling, key) == nil {
					delete(missing, key)
				}
			}
		}
	}
}

// take links a file of a sibling. Without hard links, it moves the file if the sibling is abandoned.
func (f *folder) take(sibling, name string) error {
	from := filepath.Join(f.root, sibling, name)
	err := os.Link(from, f.path(name))
	if err != nil && f.isAbandoned(sibling) {
		return os.Rename(from, f.path(name))
	}
	return err
}

// isAbandoned reports whether no process has locked a sibling, which is always so without file locks.
func (f *folder) isAbandoned(sibling string) bool {
	_, held, err := file.New(f.root).Holder(sibling)
	return err == nil && !held
}

// sweep deletes the abandoned siblings. The caller has adopted all files that the job needs.
func (f *folder) sweep() error {
	var errs []error
	for _, sibling := range f.siblings() {
		if f.isAbandoned(sibling) {
			errs = append(errs, f.removeFolder(sibling))
		}
	}
	return errors.Join(errs...)
}

// sweepOutdated deletes the siblings that were already abandoned at its previous call. It is called
// for each checkpoint. A worker that has died after checkpoint 7 has files that the restart needs, but
// none of checkpoint 8.
func (f *folder) sweepOutdated() error {
	abandoned := map[string]bool{}
	for _, sibling := range f.siblings() {
		abandoned[sibling] = f.isAbandoned(sibling)
	}
	f.mu.Lock()
	before, locksWork := f.abandoned, f.unlock != nil
	f.abandoned = abandoned
	f.mu.Unlock()
	var errs []error
	for sibling := range abandoned {
		if locksWork && before[sibling] && abandoned[sibling] {
			errs = append(errs, f.removeFolder(sibling))
		}
	}
	return errors.Join(errs...)
}

// removeFolder deletes our files in a folder below the root, and then the folder if it is empty.
func (f *folder) removeFolder(folder string) error {
	for _, name := range append(f.files(folder), file.LockName) {
		if err := removeFile(filepath.Join(f.root, folder, name)); err != nil {
			return err
		}
	}
	_ = os.Remove(filepath.Join(f.root, folder)) // It may hold files of another program.
	return nil
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
