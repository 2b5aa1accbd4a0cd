package localcopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// folder is the directory of one process. Its siblings are those of the other processes of the job. It
// is safe for concurrent use.
type folder struct {
	*localdisk.Folder

	mu sync.Mutex
	// abandoned holds the siblings that were not locked at the last call of sweepOutdated.
	abandoned []string
}

// newFolder names a folder for the job at a location. It does not create the folder.
func newFolder(root, location string) *folder {
	name := "weir-copy-" + digest(location)[:16] + "-*"
	kind := localdisk.Kind{Root: root, Name: name, Staging: name + ".new", Perm: 0o770, Owns: isOurs, IsCache: true}
	return &folder{Folder: localdisk.NewFolder(kind)}
}

// isOurs reports whether this package may have written a file. Nothing else is ever deleted.
func isOurs(e fs.DirEntry) bool {
	return e.Type().IsRegular() && len(e.Name()) == digestLen && strings.Trim(e.Name(), "0123456789abcdef") == ""
}

// files returns the names of our files. An unreadable folder has none.
func (f *folder) files() (names []string) {
	entries, _ := os.ReadDir(f.Dir())
	for _, e := range entries {
		if isOurs(e) {
			names = append(names, e.Name())
		}
	}
	return names
}

// holds reports whether a folder has a file of the right size for the item.
func holds(dir string, it item) bool {
	info, err := os.Lstat(filepath.Join(dir, it.key))
	return err == nil && isLocalSize(it, info.Size())
}

// missing returns the items that the folder lacks.
func (f *folder) missing(set items) items {
	missing := items{}
	for key, it := range set {
		if !holds(f.Dir(), it) {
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
		for _, sibling := range f.Siblings() {
			for key, it := range missing {
				if holds(sibling, it) && f.take(sibling, key) == nil {
					delete(missing, key)
				}
			}
		}
	}
}

// take links a file of a sibling. Without hard links, it moves the file if the sibling is abandoned.
func (f *folder) take(sibling, name string) error {
	from := filepath.Join(sibling, name)
	err := os.Link(from, f.Path(name))
	if err != nil && f.IsAbandoned(sibling) {
		return os.Rename(from, f.Path(name))
	}
	return err
}

// sweep deletes the abandoned siblings. The caller has adopted all files that the job needs.
func (f *folder) sweep() error {
	var errs []error
	for _, sibling := range f.Abandoned() {
		errs = append(errs, f.RemoveSibling(sibling))
	}
	return errors.Join(errs...)
}

// sweepOutdated deletes the siblings that were already abandoned at its previous call. It is called
// for each checkpoint. A worker that has died after checkpoint 7 has files that the restart needs, but
// none of checkpoint 8.
func (f *folder) sweepOutdated() error {
	abandoned := f.Abandoned()
	f.mu.Lock()
	before := f.abandoned
	f.abandoned = abandoned
	f.mu.Unlock()
	var errs []error
	for _, sibling := range abandoned {
		if f.IsLocked() && slices.Contains(before, sibling) {
			errs = append(errs, f.RemoveSibling(sibling))
		}
	}
	return errors.Join(errs...)
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
