package snapshot

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
)

const (
	// maxInlineList is the size in bytes up to which an operator state stays in _metadata, which saves a request. Such a
	// state passes through the master, and every worker loads it: at most 5 MiB for 160 subtasks.
	maxInlineList = 32 << 10
	// A list file ends with the item that reaches listFileBytes. After rescaling, a subtask thus reads about 16 MiB
	// beyond its share at most, and an addition to a list of 100 MiB rewrites only its last file.
	listFileBytes = 8 << 20
	// listPuts is the number of files of one state that are written at once.
	listPuts = 4
)

// ListWriter stores the large operator states of the subtasks of one process, and stores equal files only once in each
// snapshot. The zero value is ready, and safe for concurrent use.
//
// The first subtask that has some content writes the file. The others refer to it without waiting, because the
// snapshot cannot complete unless the first subtask acknowledges it too.
type ListWriter struct {
	// Incremental lets checkpoints share their list files.
	Incremental bool

	digests listDigests

	mu sync.Mutex
	// chosen holds the files of the last packerMemory snapshots, by the snapshot's id and the digest.
	chosen map[int64]map[string]File
}

// NeedsFiles reports whether a ListWriter would move the items of l to files.
func (l ListState) NeedsFiles() bool {
	_, reached := countUpTo(l.Items, maxInlineList+1)
	return reached
}

// countUpTo returns the least number of leading items that reach a size, or else the number of all items. It counts one
// byte for the length of each.
func countUpTo(items [][]byte, size int) (n int, reached bool) {
	for ; n < len(items) && size > 0; n++ {
		size -= len(items[n]) + 1
	}
	return n, size <= 0
}

// Put adds the large states among lists to an upload. It returns a copy of lists in which those states have Files
// instead of Items.
func (w *ListWriter) Put(ctx context.Context, up *Upload, lists []ListState) ([]ListState, error) {
	lists = slices.Clone(lists)
	for i, l := range lists {
		if !l.NeedsFiles() {
			continue
		}
		files, err := w.putItems(ctx, up, l.Items)
		if err != nil {
			return nil, err
		}
		lists[i].Items, lists[i].Files = nil, files
	}
	return lists, nil
}

func (w *ListWriter) putItems(ctx context.Context, up *Upload, items [][]byte) (files []ListFile, err error) {
	unwritten := map[string][][]byte{}
	for len(items) > 0 {
		n, _ := countUpTo(items, listFileBytes)
		f, isNew := w.choose(up, w.digests.describe(up.id, items[:n]))
		if isNew {
			unwritten[f.Name] = items[:n]
		}
		up.addList(f, isNew)
		files = append(files, ListFile{f.Name, n})
		items = items[n:]
	}
	names := slices.Sorted(maps.Keys(unwritten))
	return files, concurrent.Each(ctx, listPuts, names, func(ctx context.Context, name string) error {
		_, err := up.write(ctx, name, func(to io.Writer) error { return writeItems(to, unwritten[name]) })
		return err
	})
}

// choose returns the file that has the content of f in the snapshot of up. If isNew is true, the caller must write it.
func (w *ListWriter) choose(up *Upload, f File) (_ File, isNew bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chosen == nil {
		w.chosen = map[int64]map[string]File{}
	}
	if w.chosen[up.id] == nil {
		maps.DeleteFunc(w.chosen, func(id int64, _ map[string]File) bool { return id <= up.id-packerMemory })
		w.chosen[up.id] = map[string]File{}
	}
	chosen := w.chosen[up.id]
	if equal, ok := chosen[f.Digest]; ok {
		return equal, false
	}
	earlier := slices.IndexFunc(up.usable, func(e File) bool { return e.Digest == f.Digest && IsShared(e.Name) })
	if w.Incremental && earlier >= 0 {
		chosen[f.Digest] = up.usable[earlier]
		return up.usable[earlier], false
	}
	f.Name = up.newName(w.Incremental && up.share)
	chosen[f.Digest] = f
	return f, true
}

// addList adds a list file to the snapshot, unless the upload already has it.
func (u *Upload) addList(f File, writes bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !slices.Contains(u.files, f) {
		u.files = append(u.files, f)
	}
	if writes {
		u.bytes += f.Size
	}
}
