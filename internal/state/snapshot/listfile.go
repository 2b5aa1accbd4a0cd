package snapshot

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// ListFile refers to a list file, which holds consecutive items of a large operator state, each after its length.
// States with equal items may refer to the same file.
type ListFile struct {
	// File is the file's name in Metadata.Files.
	File  string `json:"file"`
	Count int    `json:"count"`
}

// IsList reports whether f is a list file.
func (f File) IsList() bool { return f.Digest != "" }

// Len returns the number of items, including those in files.
func (l *ListState) Len() int {
	n := len(l.Items)
	for _, f := range l.Files {
		n += f.Count
	}
	return n
}

// check validates the references of l to the files of its snapshot.
func (l *ListState) check(files map[string]File) error {
	if len(l.Files) > 0 && len(l.Items) > 0 {
		return malformed("state %q has both items and files", l.Name)
	}
	for _, ref := range l.Files {
		switch f := files[ref.File]; {
		case !f.IsList():
			return malformed("state %q: file %q is not among the snapshot's list files", l.Name, ref.File)
		case ref.Count < 1 || int64(ref.Count) > min(f.Size, listFileBytes): // An item takes at least one byte.
			return malformed("state %q: file %q of %d bytes cannot hold %d items", l.Name, ref.File, f.Size, ref.Count)
		}
	}
	return nil
}

// writeItems writes the content of a list file.
func writeItems(to io.Writer, items [][]byte) error {
	w := bufio.NewWriterSize(to, 64<<10)
	for _, item := range items {
		// Flush returns the errors of both calls.
		_, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(item))))
		_, _ = w.Write(item)
	}
	return w.Flush()
}

// parseItems is the inverse of writeItems. The items alias content.
func parseItems(content []byte) (items [][]byte, err error) {
	for len(content) > 0 {
		var item []byte
		if item, content, err = Item(content, 0); err != nil {
			return nil, malformed("item %d: %v", len(items), err)
		}
		items = append(items, item)
	}
	return items, nil
}

// trustedSize is the most that is allocated for a list file before it is read, because _metadata can claim any size.
const trustedSize = 256 << 20

// ReadListFile verifies a list file and returns its items. name and want are as in OpenFile.
func ReadListFile(ctx context.Context, blobs storage.Blobs, name string, want File) ([][]byte, error) {
	content := make([]byte, 0, min(max(want.Size, 0), trustedSize))
	err := ReadFile(ctx, blobs, name, want, func(chunk []byte) error {
		content = append(content, chunk...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	items, err := parseItems(content)
	if err != nil {
		return nil, fmt.Errorf("snapshot file %s in %s: %w", name, blobs, err)
	}
	return items, nil
}

// LoadLists replaces the Files of all operator states in m by their Items. States with equal files share the memory.
// It returns the joined errors of the states that it cannot read, and leaves those states without items.
func (m *Metadata) LoadLists(ctx context.Context, blobs storage.Blobs, dir string) error {
	var distinct []File
	digests, contents := map[string]string{}, map[string][][]byte{}
	for _, f := range m.Files {
		digests[f.Name] = f.Digest
		if _, seen := contents[f.Digest]; f.IsList() && !seen {
			contents[f.Digest] = nil
			distinct = append(distinct, f)
		}
	}
	var errs []error
	unread := map[string]bool{}
	_ = concurrent.InOrder(ctx, concurrent.Window[File]{Items: storage.Concurrency(blobs)}, distinct,
		func(ctx context.Context, f File) ([][]byte, error) {
			return ReadListFile(ctx, blobs, path.Join(Dir(dir), f.Name), f)
		},
		func(f File, items [][]byte, err error) error {
			contents[f.Digest], unread[f.Digest] = items, err != nil
			errs = append(errs, err)
			return nil
		})
	for _, op := range m.Operators {
		for _, sub := range op.Subtasks {
			for i, l := range sub.Lists {
				if len(l.Files) == 0 {
					continue
				}
				var err error
				reported := false
				sub.Lists[i], err = WholeList(l).Resolve(func(file string) [][]byte {
					reported = unread[digests[file]]
					return contents[digests[file]]
				})
				if err != nil && !reported {
					errs = append(errs, fmt.Errorf("operator %q, subtask %d: %w", op.ID, sub.Index, err))
				}
			}
		}
	}
	return errors.Join(errs...)
}
