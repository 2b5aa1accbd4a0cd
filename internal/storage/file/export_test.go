package file

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// NFSClient remembers missing names as the client of Linux does, with attributes that never expire. It forgets those of
// a directory only when that directory is opened.
type NFSClient struct {
	mu      sync.Mutex
	missing map[string]bool
	// Lookups counts all calls, and Listings those that read a directory.
	Lookups, Listings int
}

// MountLikeNFS makes the reads of b go through a new client.
func MountLikeNFS(b *Blobs) *NFSClient {
	c := &NFSClient{missing: map[string]bool{}}
	b.sys.open = func(path string) (*os.File, error) { return through(c, path, true, os.Open) }
	b.sys.readFile = func(path string) ([]byte, error) { return through(c, path, true, os.ReadFile) }
	b.sys.stat = func(path string) (fs.FileInfo, error) { return through(c, path, false, os.Stat) }
	b.sys.readDir = func(path string) ([]fs.DirEntry, error) {
		return through(c, path, true, func(path string) ([]fs.DirEntry, error) {
			c.Listings++
			return os.ReadDir(path)
		})
	}
	return c
}

// FailOpen makes each open of b fail.
func FailOpen(b *Blobs, err error) {
	b.sys.open = func(string) (*os.File, error) { return nil, err }
}

func through[T any](c *NFSClient, path string, opens bool, call func(string) (T, error)) (result T, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Lookups++
	firstMissing := ""
	for name := path; name != filepath.Dir(name); name = filepath.Dir(name) {
		if _, err := os.Stat(name); c.missing[name] || errors.Is(err, fs.ErrNotExist) {
			firstMissing = name
		}
	}
	if firstMissing != "" {
		c.missing[firstMissing] = true
		return result, &fs.PathError{Op: "lookup", Path: path, Err: fs.ErrNotExist}
	}
	for name := range c.missing {
		if opens && filepath.Dir(name) == path {
			delete(c.missing, name)
		}
	}
	return call(path)
}
