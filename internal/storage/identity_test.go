package storage_test

import (
	"testing"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// userStorage has the optional method that storage.Scheme documents.
type userStorage struct{ storage.Blobs }

func (userStorage) String() string { return "own://bucket" }
func (userStorage) Place() string  { return "server-1" }

// Ledgers store the identity. If it changed, a job would take its own directory for a copy.
func TestReleasedIdentityOfAUserStorage(t *testing.T) {
	if got, want := storage.Identity(userStorage{mem.New()}), "own://bucket at server-1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
