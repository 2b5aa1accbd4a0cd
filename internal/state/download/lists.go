package download

import (
	"context"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// listKey identifies a list file. name is its path in the storage.
type listKey struct {
	storage, name string
	file          snapshot.File
}

// heldList is a list file in memory.
type heldList struct {
	// turn admits one caller at a time. items is nil until a read has succeeded.
	turn  chan struct{}
	items [][]byte
}

// ListFile is like snapshot.ReadListFile, but keeps the items until Release. They stay in memory and not on the disk,
// because the operators need all of them there. All callers get the same items, and must not change them.
func (r *Reader) ListFile(ctx context.Context, blobs storage.Blobs, name string,
	f snapshot.File,
) (_ [][]byte, err error) {
	entry, _ := r.lists.LoadOrStore(listKey{blobs.String(), name, f}, &heldList{turn: make(chan struct{}, 1)})
	held := entry.(*heldList)
	select {
	case held.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-held.turn }()
	if held.items == nil {
		held.items, err = snapshot.ReadListFile(ctx, blobs, name, f)
	}
	return held.items, err
}
