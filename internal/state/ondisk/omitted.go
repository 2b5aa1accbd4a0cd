//go:build weir_nolsm

package ondisk

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Linked is true if the program has the lsm backend.
const Linked = false

// Stored describes a database in a native snapshot. This build never creates one.
type Stored struct{ Groups keygroup.Range }

// SupportsFormat returns false, because this build reads no database.
func SupportsFormat(string) bool { return false }

// AllowsSpills returns false, as it does for any unknown format.
func AllowsSpills(string) bool { return false }

// NewStored returns an error that wraps ErrOmitted.
func NewStored(storage.Blobs, string, *snapshot.Native, map[string]snapshot.File, keygroup.Range) (*Stored, error) {
	return nil, CheckFiles()
}

// OpenSnapshot returns an error that wraps ErrOmitted.
func OpenSnapshot(context.Context, *Stored) (View, error) { return nil, CheckFiles() }

// NewDownloads returns nil, because no file needs a place of its own.
func NewDownloads(string, *slog.Logger) download.Tables { return nil }

// Open returns an error that wraps ErrOmitted.
func Open(Options) (Disk, error) { return nil, Check("use heap") }
