package heap

import (
	"bytes"
	"encoding/binary"
	"io"
	"runtime"
	"testing"

	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// streamed collects the data of sections in a buffer that the test has allocated.
type streamed struct {
	bytes.Buffer
	count, size int
}

func (s *streamed) Section(_ snapshot.State, count int, data []byte) error {
	s.count, s.size = count, len(data)
	_, err := s.Write(data)
	return err
}

func (s *streamed) StreamSection(_ snapshot.State, count, size int, write func(io.Writer) error) error {
	s.count, s.size = count, size
	return write(s)
}

func TestLargeValueIsMeasuredAndWrittenWithoutACopy(t *testing.T) {
	values := [][]byte{[]byte("before"), bytes.Repeat([]byte("0123456789"), 2<<20), {}, []byte("after")}
	cur := &entry.Cursor{}
	declared := state.NewRegistry("op")
	pool := memory.NewPool(0)
	defer pool.Close()
	state.ValueIn[[]byte](declared, "v")
	r := (*state.Registry)((*cell.Registry)(declared).Bind(cur))
	v := state.ValueIn[[]byte](r, "v")
	s, err := New[int64](Options{Operator: "op", Fields: (*cell.Registry)(r).Fields(), Cursor: cur, MaxParallelism: 1, Range: whole(1), Pool: pool})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	h, _ := keygroup.NewHasher[int64]()
	for k, value := range values {
		s.Bind([]int64{int64(k)}, []uint32{h.Hash(int64(k))})
		s.Seek(0)
		if err := v.Set(value); err != nil {
			t.Fatal(err)
		}
		s.Release()
	}
	var out streamed
	var before, after runtime.MemStats
	out.Grow(2 * len(values[1]))
	runtime.ReadMemStats(&before)
	s.core.sampleUsage()
	f := s.Freeze()
	defer f.Release()
	err = f.EncodeGroup(0, &out)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > uint64(len(values[1])/2) {
		t.Errorf("%d bytes were allocated, error %v", allocated, err)
	}
	if out.count != len(values) || out.size != out.Len() {
		t.Fatalf("the section has %d entries, and %d of %d bytes", out.count, out.Len(), out.size)
	}
	rest := out.Bytes()
	for range values { // The section is in the order of the hashes.
		want := values[binary.LittleEndian.Uint64(rest)]
		var got []byte
		if got, rest, err = snapshot.Item(rest[8:], 0); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("a value has %d bytes, want %d; error %v", len(got), len(want), err)
		}
	}
}
