package parquet

import (
	"bytes"
	"io"
	"runtime"
	"strconv"
	"testing"
	"time"

	pq "github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// ten has ten times the columns of T.
type ten[T any] struct{ A, B, C, D, E, F, G, H, I, J T }

func retainedHeap() int64 {
	runtime.GC()
	runtime.GC() // The second collection empties the pools.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// checkOpenFile limits the memory of an open file with one row, in bytes.
func checkOpenFile[T any](t *testing.T, row T, limit int64) {
	t.Helper()
	checkOpenFileOf(t, PortableSinkFormat[T], row, limit)
}

func checkOpenFileOf[T any](t *testing.T, newFormat func(Compression) filesink.Format[T], row T, limit int64) {
	t.Helper()
	for how := Snappy; how <= Uncompressed; how++ {
		format, open := newFormat(how), make([]filesink.Encoder[T], 4)
		before := retainedHeap()
		for i := range open {
			var err error
			open[i], err = format.NewEncoder(io.Discard)
			expect.NoError(t, err)
			_, err = open[i].Encode([]T{row})
			expect.NoError(t, err)
		}
		if each := (retainedHeap() - before) / int64(len(open)); each > limit {
			t.Errorf("%T with compression %d: an open file takes %d bytes, more than %d", row, how, each, limit)
		}
		runtime.KeepAlive(open)
	}
}

// docs/reference/files.md states the bytes per column. Times take the path that converts each row.
func TestOpenFilesOfAWideRow(t *testing.T) {
	const number, text = 10_000, 20_000
	checkOpenFile(t, ten[float64]{}, 10*text)
	checkOpenFile(t, ten[ten[float64]]{}, 100*number)
	checkOpenFile(t, ten[ten[string]]{}, 100*text)
	checkOpenFile(t, ten[ten[time.Time]]{}, 100*text)
	checkOpenFile(t, ten[ten[ten[float64]]]{}, 1000*number)
}

// The library does not free the buffers of these columns.
func TestOpenFilesWithDictionariesAndUUIDs(t *testing.T) {
	type (
		word struct {
			V string `parquet:"v,dict"`
		}
		id struct {
			V [16]byte `parquet:"v,uuid"`
		}
		timed struct {
			Words ten[word]
			At    time.Time
		}
	)
	const column = 20_000
	checkOpenFile(t, ten[word]{}, 10*column)
	checkOpenFile(t, timed{}, 11*column)
	checkOpenFile(t, ten[timed]{}, 110*column)
	checkOpenFileOf(t, SinkFormat[ten[id]], ten[id]{}, 10*column)
	checkOpenFileOf(t, SinkFormat[*ten[[16]byte]], &ten[[16]byte]{}, 10*column)
}

func TestReleasedBuffersDoNotChangeTheFile(t *testing.T) {
	type row struct {
		Number int64
		Flag   bool
		Text   string
		Word   string `parquet:"Word,dict"`
		Code   uint64 `parquet:"Code,dict"`
		Fixed  [3]byte
		ID     [16]byte `parquet:"ID,uuid"`
		Inner  struct{ Hash [16]byte }
		Maybe  *int64
		List   []int32 `parquet:"List,list"`
	}
	rows := make([]row, 70_000) // Most columns have several pages.
	for i := range rows {
		rows[i] = row{Number: int64(i), Flag: i%3 == 0, Text: strconv.Itoa(i), Word: strconv.Itoa(i % 7)}
		rows[i].Code, rows[i].ID[i%16], rows[i].Inner.Hash[0] = uint64(-i%5), byte(i), byte(i)
		if i%2 == 0 {
			rows[i].Maybe, rows[i].List = new(int64(i)), []int32{1, int32(i)}
		}
	}
	for _, n := range []int{0, 1, len(rows)} {
		var got, want bytes.Buffer
		e, err := SinkFormat[row](Snappy).NewEncoder(&got)
		expect.NoError(t, err)
		_, err = e.Encode(rows[:n])
		expect.NoError(t, err)
		expect.NoError(t, e.Close())
		expect.NoError(t, pq.Write(&want, rows[:n], pq.Compression(&pq.Snappy)))
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("%d rows: the file has %d bytes, and differs from the library's, which has %d", n, got.Len(), want.Len())
		}
	}
}
