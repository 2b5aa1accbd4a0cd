package snapshot

import (
	"context"
	"hash/crc32"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// zeroBlobs answers each read with zeros after a second, and counts the reads.
type zeroBlobs struct {
	storage.Blobs
	name  string
	zeros []byte

	mu                  sync.Mutex
	requests            int
	inFlight, mostBytes int64
}

func (b *zeroBlobs) String() string { return b.name }

func (b *zeroBlobs) GetRange(ctx context.Context, _ string, _, n int64) ([]byte, error) {
	b.mu.Lock()
	b.requests++
	b.inFlight += n
	b.mostBytes = max(b.mostBytes, b.inFlight)
	b.mu.Unlock()
	backoff.Sleep(ctx, time.Second)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inFlight -= n
	return b.zeros[:n], nil
}

func TestPassReadsLargerRangesOfHDFSInTheSameMemory(t *testing.T) {
	const files, fileBytes = 10, 32 << 20
	zeros := make([]byte, fileBytes)
	crc, native := crc32.Checksum(zeros, castagnoli), &Native{}
	m := &Metadata{Operators: []Operator{{Subtasks: []Subtask{{Native: native}}}}}
	for i := range files {
		name := strconv.Itoa(i)
		m.Files = append(m.Files, File{Name: name, Size: fileBytes, CRC: crc})
		native.Files = append(native.Files, NativeFile{File: name})
	}
	for name, rangeBytes := range map[string]int{"s3://bucket/weir": 1 << 20, "hdfs://cluster/weir": 8 << 20} {
		synctest.Test(t, func(t *testing.T) {
			b := &zeroBlobs{name: name, zeros: zeros}
			wrapped := storage.Counted(b, func(int64) {}) // A restore never has the storage itself.
			read := func(ctx context.Context, name string, f File) error {
				return ReadFile(ctx, wrapped, name, f, func([]byte) error { return nil })
			}
			expect.NoError(t, VerifyEach(t.Context(), wrapped, "chk-1", m, m.Files, read))
			if want := files * fileBytes / rangeBytes; b.requests != want {
				t.Errorf("%s: %d requests, want %d", name, b.requests, want)
			}
			if b.mostBytes != passBytes {
				t.Errorf("%s: up to %d bytes were requested at once, want %d", name, b.mostBytes, passBytes)
			}
		})
	}
}
