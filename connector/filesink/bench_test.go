//go:build long

package filesink

import (
	"bufio"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/codec"
)

type order struct {
	ID       int64   `json:"id"`
	Customer string  `json:"customer"`
	Product  string  `json:"product"`
	Price    float64 `json:"price"`
}

// BenchmarkJSONLines compares the writer with encoding to a buffered file. An operation is a batch
// of 1,024 records.
func BenchmarkJSONLines(b *testing.B) {
	orders, times := make([]order, 1024), make([]int64, 1024)
	for i := range orders {
		orders[i] = order{int64(i) * 7919, "customer-12345", "a product with a name", float64(i) / 4}
	}
	b.Run("buffered file", func(b *testing.B) {
		f := must(os.Create(filepath.Join(b.TempDir(), "orders")))
		defer f.Close()
		w, c := bufio.NewWriterSize(f, 256<<10), codec.JSON[order]()
		for b.Loop() {
			for _, o := range orders {
				must(w.Write(append(must(c.Append(w.AvailableBuffer(), o)), '\n')))
			}
		}
		check(b, w.Flush())
	})
	b.Run("sink", func(b *testing.B) {
		a := start(b, New(localOutput(b).to, JSONLines[order]()), 1)
		for batches := 1; b.Loop(); batches++ {
			check(b, a.writer.Write(orders, times))
			if batches%4096 == 0 {
				a.commit(a.barrier())
			}
		}
	})
}

// BenchmarkCSV measures the writer. An operation is a batch of 1,024 records.
func BenchmarkCSV(b *testing.B) {
	orders, times := make([]order, 1024), make([]int64, 1024)
	for i := range orders {
		orders[i] = order{int64(i) * 7919, "customer-12345", "a product with a name", float64(i) / 4}
	}
	a := start(b, New(localOutput(b).to, CSV[order](KeepFormulas())), 1)
	for batches := 1; b.Loop(); batches++ {
		check(b, a.writer.Write(orders, times))
		if batches%4096 == 0 {
			a.commit(a.barrier())
		}
	}
}
