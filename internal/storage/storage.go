package storage

import (
	"path/filepath"
	"time"

	"github.com/weirstream/weir/storage"
)

// The errors of Blobs.
var (
	ErrNotFound = storage.ErrNotFound
	ErrExists   = storage.ErrExists
	ErrFatal    = storage.ErrFatal
)

// Blobs is a flat namespace of immutable blobs.
type Blobs = storage.Blobs

// Dated is implemented by Blobs that know when each blob was written.
type Dated = storage.Dated

// Scheme opens the storages of one kind by URL.
type Scheme = storage.Scheme

// Locator is implemented by Blobs whose String does not identify their server. Storages of
// users implement it too (see storage.Scheme), so the method's name must not change.
type Locator interface {
	// Place returns the server or account, without secrets.
	Place() string
}

// Permissions is implemented by Blobs that create files and directories with
// permission bits. By default only owner and group have access.
type Permissions interface {
	// SetWorldReadable sets whether other users get access too, as far as the umask
	// allows. It must be called before the first write.
	SetWorldReadable(bool)
}

// RewritePause is the time that must pass before a name is written again. Google Cloud Storage
// rejects more frequent writes.
const RewritePause = time.Second

// RewriteLimiter is implemented by Blobs whose service may enforce RewritePause.
type RewriteLimiter interface {
	LimitsRewrites() bool
}

// Identity returns a string that distinguishes the storage from all others. It is stored in the
// ledger, so that recovery can detect a directory that was copied from elsewhere. Its format must
// not change.
func Identity(b Blobs) string {
	if p, ok := b.(Locator); ok && p.Place() != "" {
		return b.String() + " at " + p.Place()
	}
	return b.String()
}

// IsDirectory reports whether b is a directory of a file system. Such a storage is named by its absolute path, and all
// others by a URL. Unlike a type or an optional method, the name passes through every wrapper, because Identity
// needs it.
func IsDirectory(b Blobs) bool { return filepath.IsAbs(b.String()) }
