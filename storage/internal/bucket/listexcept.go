package bucket

import (
	"context"
	"io"
	"slices"
	"strings"

	"gocloud.dev/blob"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

var _ storage.SubdirectorySkipper = (*Blobs)(nil)

// ListExcept implements storage.SubdirectorySkipper. It lists the first level of
// dir, and then each subdirectory but skip.
func (b *Blobs) ListExcept(ctx context.Context, dir, skip string, fn func(name string, size int64) error) error {
	if err := storage.CheckName(dir); err != nil {
		return err
	}
	watched, watch := storage.StartWatch(ctx, storage.Listing, b.address())
	all, err := b.entriesExcept(watched, dir+"/", dir+"/"+skip+"/")
	watch.Stop()
	if err != nil {
		return b.failed(ctx, "list", dir+"/", err)
	}
	slices.SortFunc(all, func(x, y entry) int { return strings.Compare(x.name, y.name) })
	for _, e := range all {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.directory {
			continue
		}
		if err := fn(e.name, e.size); err != nil {
			return err
		}
	}
	return nil
}

// entriesExcept returns the entries below dir but not below skipped. Both names end
// with a slash.
func (b *Blobs) entriesExcept(ctx context.Context, dir, skipped string) ([]entry, error) {
	var all []entry
	var subdirectories []string
	// Some servers repeat a subdirectory on the next page of the listing.
	seen := map[string]bool{skipped: true, dir: true}
	options := &blob.ListOptions{Prefix: b.below(dir), Delimiter: "/"}
	if b.Directories != nil {
		options.BeforeList = b.Directories.BeforeList
	}
	it := b.Bucket.List(options)
	for {
		o, err := it.Next(ctx)
		if err == io.EOF { //nolint:errorlint // a wrapped EOF is a broken connection
			break
		}
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(o.Key, b.below(""))
		switch {
		case seen[name]:
		case o.IsDir:
			subdirectories = append(subdirectories, name)
		case storage.CheckName(name) == nil:
			all = append(all, entry{name: name, size: o.Size, directory: b.Directories != nil && b.Directories.Listed(o)})
		}
		seen[name] = true
	}
	err := concurrent.InOrder(ctx, concurrent.Window[string]{Items: storage.MaxRequests}, subdirectories, b.entries,
		func(_ string, below []entry, err error) error {
			all = append(all, below...)
			return err
		})
	return all, err
}
