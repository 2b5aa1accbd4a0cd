package avroplan_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/gotype/erased"
)

type labeled struct {
	First      int64
	Name, Text string
	Last       int64
}

func (v labeled) encoding() []byte {
	b := binary.AppendVarint(nil, v.First)
	b = append(binary.AppendVarint(b, int64(len(v.Name))), v.Name...)
	b = append(binary.AppendVarint(b, int64(len(v.Text))), v.Text...)
	return binary.AppendVarint(b, v.Last)
}

func TestFieldsOfEveryLength(t *testing.T) {
	plan := avroplan.Library(reflect.TypeFor[labeled]())
	decoder := plan.NewDecoder()
	for shift := range 64 {
		for _, n := range []int64{1<<shift - 1, 1 << shift, -1 << shift, -1<<shift - 1, 0x5a3c96e1d2b4780f >> shift} {
			v := labeled{n, "name"[:shift%5], strings.Repeat("x", int(n&0x3fff)), n}
			want := v.encoding()
			for _, room := range []int{0, 7, 8, len(want), len(want) + 8} {
				if got, ok := plan.Append(make([]byte, 0, room), unsafe.Pointer(&v)); !ok || !bytes.Equal(got, want) {
					t.Fatalf("%d with room for %d bytes has another encoding", n, room)
				}
			}
			if decoder.Decode(want[:len(want)-1], erased.RefTo(new(labeled))) {
				t.Fatalf("%d is decoded without its last byte", n)
			}
			var got labeled
			ok := decoder.Decode(want, erased.RefTo(&got))
			clear(want)
			if !ok || got != v {
				t.Fatalf("%d is decoded as %d and %d, with a text of %d bytes", n, got.First, got.Last, len(got.Text))
			}
		}
	}
}

func BenchmarkLabeled(b *testing.B) {
	plan := avroplan.Library(reflect.TypeFor[labeled]())
	values, encoded := make([]labeled, 1<<14), make([][]byte, 1<<14)
	r := rand.New(rand.NewPCG(1, 2))
	text := strings.Repeat("x", 100)
	for i := range values {
		values[i] = labeled{r.Int64N(1 << (8 + r.IntN(20))), text[:5+r.IntN(10)], text[:40+r.IntN(60)], 1_700_000_000_000}
		encoded[i] = values[i].encoding()
	}
	b.Run("encode", func(b *testing.B) {
		var dst []byte
		for i := range b.N {
			dst, _ = plan.Append(dst[:0], unsafe.Pointer(&values[i%len(values)]))
		}
	})
	b.Run("decode", func(b *testing.B) {
		decoder := plan.NewDecoder()
		for i := range b.N {
			var v labeled
			decoder.Decode(encoded[i%len(encoded)], erased.RefTo(&v))
		}
	})
}
