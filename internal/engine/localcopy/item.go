package localcopy

import (
	"crypto/sha256"
	"fmt"
	"path"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// keyVersion is part of the identity of each file. A release that cannot read the files of this one must raise it. It
// then finds none of them, and deletes them as unused.
const keyVersion = 2

// item is a data file of a checkpoint. A file in a pack is an item of its own.
type item struct {
	snapshot.File
	// dir is the directory of the checkpoint in the storage.
	dir string
	// key is the name of the local file.
	key string
}

// items is a set of items by key.
type items map[string]item

// itemsOf returns the items for files of the checkpoint in dir.
func itemsOf(lineage, dir string, files []snapshot.File) items {
	set := make(items, len(files))
	for _, f := range files {
		it := newItem(lineage, dir, f)
		set[it.key] = it
	}
	return set
}

func newItem(lineage, dir string, f snapshot.File) item {
	if snapshot.IsShared(f.Name) {
		lineage = "" // The name has the lineage of the writer, and a later lineage may refer to the file.
	}
	key := digest(fmt.Sprintf("%d %q %q %d %08x", keyVersion, lineage, path.Join(dir, f.Name), f.Size, f.CRC))
	return item{File: f, dir: dir, key: key}
}

func (s items) has(key string) bool {
	_, ok := s[key]
	return ok
}

func (s items) size() (bytes int64) {
	for _, it := range s {
		bytes += it.Size
	}
	return bytes
}

// blob returns the name of the blob that holds the item from its Offset on.
func (it item) blob() string { return path.Join(it.dir, it.Stored()) }

// digestLen is the length of the result of digest.
const digestLen = 32

// digest returns a file name that stands for text.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:digestLen/2])
}
