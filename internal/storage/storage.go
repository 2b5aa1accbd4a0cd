// Package storage holds checkpoints and the ledger as named blobs.
//
// Names are slash-separated paths relative to the root of the storage, for
// example "page-latency/chk-7/_metadata". Every implementation passes the
// acceptance suite of internal/storage/storagetest.
package storage

import (
	"errors"

	"github.com/weirstream/weir/storage"
)

// The errors of Blobs.
var (
	ErrNotFound = storage.ErrNotFound
	ErrExists   = storage.ErrExists
	ErrFatal    = storage.ErrFatal
)

// ErrUnsynced says that the disk does not take what a file of this machine holds:
// whatever it reads as, that may be lost, and to sync it again tells nothing.
var ErrUnsynced = errors.New("the disk has not taken it")

// Blobs is a flat namespace of immutable blobs.
type Blobs = storage.Blobs

// Dated is implemented by Blobs that know when each blob was written.
type Dated = storage.Dated

// Scheme is a kind of storage that URLs name.
type Scheme = storage.Scheme

// Locator is implemented by Blobs whose name does not tell where they are.
type Locator interface {
	// Endpoint is the server or account, without secrets.
	Endpoint() string
}

// Permissions is implemented by Blobs that create files and directories with
// permission bits. By default only owner and group have access.
type Permissions interface {
	// SetWorldReadable sets whether other users get access too, as far as the umask
	// allows. It must be called before the first write.
	SetWorldReadable(bool)
}

// Identity tells the storage from all others: it stands in the ledger, so that
// a directory that was copied elsewhere is found out.
func Identity(b Blobs) string {
	if p, ok := b.(Locator); ok && p.Endpoint() != "" {
		return b.String() + " at " + p.Endpoint()
	}
	return b.String()
}
