package stage

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

func wireEdge(body EdgeFactory) graph.CrossEdge {
	return graph.CrossEdge{
		Edge:     graph.Edge{Body: body},
		Producer: &graph.Node{ID: "parse", Site: "main.go:10"}, Consumer: &graph.Node{ID: "count", Site: "main.go:12"},
	}
}

func batchCodecOf(t testing.TB, body EdgeFactory) BatchCodec {
	t.Helper()
	c, err := NewBatchCodec(&graph.Graph{}, wireEdge(body))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var listEdge = NewHashEdge(func(v []int) string { return strings.Repeat("k", v[0]) })

func keyedBatch(times ...int64) *Rows {
	var vals [][]int
	for i := range times {
		vals = append(vals, []int{i})
	}
	return keyedRows(listEdge, vals, times)
}

func keyedRows[T any](e *HashEdge, vals []T, times []int64) *Rows {
	b := rowsOf(vals, times)
	b.Layout, b.Keys, b.Hashes = e.Layout(), e.keysOf(b), e.Hashes(b.Vals)
	return b
}

func TestBatchesArriveEqual(t *testing.T) {
	sender, receiver := batchCodecOf(t, listEdge), batchCodecOf(t, listEdge)
	for _, times := range [][]int64{{5, 5}, {math.MaxUint16, 0, 9}, {-1, math.MaxUint16}, {math.MaxInt64, math.MinInt64, 0}, {math.MinInt64}} {
		want := keyedBatch(times...)
		data, err := sender.Append([]byte("head"), want)
		if err != nil {
			t.Fatal(err)
		}
		data = data[len("head"):]
		for n := range data {
			if _, err := receiver.Decode(data[:n]); !errors.Is(err, wire.ErrMalformed) {
				t.Errorf("the first %d bytes: %v", n, err)
			}
		}
		b, err := receiver.Decode(data)
		if err != nil {
			t.Fatal(err)
		}
		columns := func(b *Rows) []any { return []any{Vals[[]int](b), b.Times, Keys[string](b), b.Hashes} }
		if got := columns(b.(*Rows)); !reflect.DeepEqual(got, columns(want)) {
			t.Errorf("got %v, want %v", got, columns(want))
		}
		b.Recycle()
	}
	if _, err := sender.Append(nil, rows(0)); err == nil {
		t.Error("a batch of another edge is accepted")
	}
}

func TestRefusalNamesEdgeFieldAndRemedy(t *testing.T) {
	type order struct{ Extra map[string]any }
	_, err := NewBatchCodec(&graph.Graph{}, wireEdge(SpreadEdge{erased.Of[order]()}))
	const want = `main.go:12: the edge from "parse" (main.go:10) to "count" cannot send its records to another process: ` +
		`in type stage.order, Extra[] (interface {}) is an interface; ` +
		`remove that field, or give interface {} or stage.order a codec with stream.WireCodec(job, codec)`
	if err == nil || err.Error() != want {
		t.Errorf("got  %v\nwant %s", err, want)
	}
}

func FuzzBatchCodec(f *testing.F) {
	c := batchCodecOf(f, listEdge)
	for _, b := range []Batch{keyedBatch(), keyedBatch(1, 2), keyedBatch(1, 1<<40)} {
		data, err := c.Append(nil, b)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := c.Decode(data)
		if err == nil {
			_, err = c.Append(nil, b)
			b.Recycle()
		}
		if err != nil && !errors.Is(err, wire.ErrMalformed) {
			t.Fatal(err)
		}
	})
}

func BenchmarkBatchCodec(b *testing.B) {
	edge, numbers := NewHashEdge(func(v int64) int64 { return v }), make([]int64, batchMax)
	for i := range numbers {
		numbers[i] = int64(i)
	}
	c, rows := batchCodecOf(b, edge), keyedRows(edge, numbers, numbers)
	var data []byte
	b.ReportAllocs()
	for b.Loop() {
		data, _ = c.Append(data[:0], rows)
		got, err := c.Decode(data)
		if err != nil {
			b.Fatal(err)
		}
		got.Recycle()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/batchMax, "ns/record")
}
