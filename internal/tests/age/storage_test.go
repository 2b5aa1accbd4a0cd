//go:build long && cgo && !race

package age

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// The folders of the storage, and its URL.
const (
	storageURL       = "test://bucket/"
	checkpointFolder = "checkpoints"
	inputFolder      = "in"
	outputFolder     = "out"
)

// inLedger reports whether a name is the ledger or one of its files. The ledger grows with each start, by design.
func inLedger(name string) bool { return strings.Contains(name+"/", "/ledger/") }

// meter is a storage in memory that counts the requests outside the ledger, and the bytes that Put writes. The test
// itself uses the embedded storage, so that its requests do not count.
type meter struct {
	*mem.Blobs
	requests, written atomic.Int64
}

var _ storage.Dated = (*meter)(nil)

func (m *meter) count(name string) {
	if !inLedger(name) {
		m.requests.Add(1)
	}
}

// Put stores the data with one write, so that a blob takes about as much memory as it has bytes.
func (m *meter) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	m.count(name)
	var data bytes.Buffer
	if err := write(&data); err != nil {
		return err
	}
	m.written.Add(int64(data.Len()))
	return m.Blobs.Put(ctx, name, func(w io.Writer) error {
		_, err := data.WriteTo(w)
		return err
	})
}

func (m *meter) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	m.count(name)
	m.written.Add(int64(len(data)))
	return m.Blobs.PutIfAbsent(ctx, name, data)
}

func (m *meter) Get(ctx context.Context, name string) ([]byte, error) {
	m.count(name)
	return m.Blobs.Get(ctx, name)
}

func (m *meter) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	m.count(name)
	return m.Blobs.GetRange(ctx, name, off, n)
}

func (m *meter) Stat(ctx context.Context, name string) (int64, time.Time, error) {
	m.count(name)
	return m.Blobs.Stat(ctx, name)
}

func (m *meter) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	m.count(prefix)
	return m.Blobs.List(ctx, prefix, fn)
}

func (m *meter) ListDated(ctx context.Context, prefix string, fn func(string, int64, time.Time) error) error {
	m.count(prefix)
	return m.Blobs.ListDated(ctx, prefix, fn)
}

func (m *meter) Delete(ctx context.Context, name string) error {
	m.count(name)
	return m.Blobs.Delete(ctx, name)
}
