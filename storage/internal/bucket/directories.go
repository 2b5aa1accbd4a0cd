package bucket

import (
	"context"
	"path"
	"slices"
	"time"

	"gocloud.dev/blob"
)

// Directories describes a service that may have real directories, which its blob
// interface shows as empty blobs. They are hidden, and deleted when they become empty.
type Directories struct {
	// BeforeList is blob.ListOptions.BeforeList. It requests what Listed needs.
	BeforeList func(as func(any) bool) error
	// Listed, Opened and Described report whether a blob is a directory.
	Listed    func(*blob.ListObject) bool
	Opened    func(*blob.Reader) bool
	Described func(*blob.Attributes) bool
	// NotEmpty reports whether a deletion failed because the directory has entries.
	NotEmpty func(error) bool
}

// The kinds of namespace: whether the bucket has directories.
const (
	unknownNamespace int32 = iota
	flatNamespace
	hierarchicalNamespace
)

// namespaceOf finds out whether the bucket has directories. The answer is valid only
// if a blob of that name exists, because only then must its directory exist.
func (b *Blobs) namespaceOf(ctx context.Context, name string) int32 {
	known := b.namespace.Load()
	if b.Directories == nil || known != unknownNamespace || path.Dir(name) == "." {
		return known
	}
	a, err := b.Bucket.Attributes(ctx, b.below(path.Dir(name)))
	switch {
	case err == nil && b.Directories.Described(a):
		return hierarchicalNamespace
	case err != nil && b.kindOf(err) == NotFound:
		return flatNamespace
	}
	return unknownNamespace
}

// removeEmptyParents deletes the directories of a deleted blob, below the root, as
// far as they are empty. The service refuses to delete others.
func (b *Blobs) removeEmptyParents(ctx context.Context, name string) error {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if gone, err := b.removeDirectory(ctx, dir); !gone {
			return err
		}
	}
	return nil
}

func (b *Blobs) removeDirectory(ctx context.Context, dir string) (gone bool, err error) {
	switch err := b.Bucket.Delete(ctx, b.below(dir)); {
	case err == nil || b.kindOf(err) == NotFound:
		return true, nil
	case b.Directories.NotEmpty(err):
		return false, nil
	default:
		return false, b.failed(ctx, "delete the empty directory", dir, err)
	}
}

// removeEmptyDirectories deletes the directories below prefix that hold no blob and
// were last changed before the given time. It returns their number.
func (b *Blobs) removeEmptyDirectories(ctx context.Context, prefix string, before time.Time) (removed int, err error) {
	if b.namespaceOf(ctx, prefix+"/any") != hierarchicalNamespace {
		return 0, nil
	}
	entries, err := b.entries(ctx, prefix+"/")
	if err != nil {
		return 0, b.failed(ctx, "list", prefix, err)
	}
	// In reverse order of names, the entries of a directory come before it.
	occupied := map[string]bool{}
	for _, e := range slices.Backward(entries) {
		gone := false
		if e.directory && !occupied[e.name] && e.written.Before(before) {
			if gone, err = b.removeDirectory(ctx, e.name); err != nil {
				return removed, err
			}
		}
		if gone {
			removed++
		} else {
			occupied[path.Dir(e.name)] = true
		}
	}
	return removed, nil
}
