package wire

import (
	"errors"
	"math/rand/v2"
	"testing"
	"unsafe"
)

func TestNumbersTakeOnlyTheBytesThatDiffer(t *testing.T) {
	type pair struct{ A, B uint64 }
	type nested struct {
		Pair  pair
		Pairs []pair
	}
	random := rand.New(rand.NewPCG(1, 2))
	for bits := range 65 {
		base, values := random.Uint64(), make([]pair, 40)
		holders := make([]nested, len(values))
		for i := range values {
			values[i] = pair{base ^ random.Uint64()>>(64-bits), uint64(i)}
			holders[i] = nested{values[i], values[:i]}
		}
		same(t, values...)
		same(t, holders...)
		data, err := encode(compile[pair](t, nil), values...)
		if want := 2*9 + len(values)*(max(1, (bits+7)/8)+1); err != nil || len(data) != want {
			t.Errorf("%d bits differ: got %d bytes, want %d; %v", bits, len(data), want, err)
		}
	}
}

func FuzzWords(f *testing.F) {
	c := compile[int64](f, nil)
	for width := range byte(10) {
		data := make([]byte, 9+4*minWords)
		data[8] = width
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var values [minWords]int64
		_, err := c.Decode(data, unsafe.Pointer(&values), len(values))
		valid := len(data) > 8 && data[8] >= 1 && data[8] <= 8 && len(data) >= 9+minWords*int(data[8])
		if valid && err != nil || !valid && !errors.Is(err, ErrMalformed) {
			t.Errorf("valid is %t, and the error is %v", valid, err)
		}
	})
}
