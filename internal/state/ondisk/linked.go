//go:build !weir_nolsm

package ondisk

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/lsm"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Linked is true if the program has the lsm backend.
const Linked = true

// Stored describes a database in a native snapshot.
type Stored = lsm.Stored

// SupportsFormat is lsm.SupportsFormat.
func SupportsFormat(format string) bool { return lsm.SupportsFormat(format) }

// AllowsSpills is lsm.AllowsSpills.
func AllowsSpills(format string) bool { return lsm.AllowsSpills(format) }

// NewStored is lsm.NewStored.
func NewStored(blobs storage.Blobs, dir string, n *snapshot.Native, files map[string]snapshot.File,
	groups keygroup.Range,
) (*Stored, error) {
	return lsm.NewStored(blobs, dir, n, files, groups)
}

// OpenSnapshot is lsm.OpenSnapshot.
func OpenSnapshot(ctx context.Context, s *Stored) (View, error) {
	v, err := lsm.OpenSnapshot(ctx, s)
	if err != nil {
		return nil, err
	}
	return v, nil
}

// NewDownloads is lsm.NewDownloads.
func NewDownloads(root string, log *slog.Logger) download.Tables { return lsm.NewDownloads(root, log) }

// Open is lsm.Open.
func Open(o Options) (Disk, error) {
	downloads, _ := o.Downloads.(*lsm.Downloads)
	d, err := lsm.Open(lsm.Options{
		Dir: o.Dir, Memory: o.Memory, Stores: o.Stores, Incremental: o.Incremental, Logger: o.Logger, Downloads: downloads,
		PurgeInterval: o.PurgeInterval,
	})
	if err != nil {
		return nil, err
	}
	return lsmDisk{d}, nil
}

type lsmDisk struct{ *lsm.Disk }

func (d lsmDisk) AddTier(ctx context.Context, name string, stored []*Stored, o *heap.Options) error {
	o.Share, o.Turn = d.Share(), d.Turn
	o.AlwaysFlush, o.Incremental = true, true
	if !d.IsWorthReopening(o.Range, stored) {
		o.Tier = d.LazyTier(name)
		return nil
	}
	t, err := d.Reopen(ctx, name, o.Range, stored)
	if err != nil {
		return err
	}
	o.Tier, o.Filled, o.Stored = t, true, t.Stored()
	return nil
}
