package accformat

import (
	"bytes"
	"testing"
)

func FuzzEncoded(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{encodedTag})
	f.Add([]byte{2, 'a'})
	f.Fuzz(func(t *testing.T, acc []byte) {
		value, err := CutEncoded(acc)
		if err == nil && !bytes.Equal(AppendEncoded(nil, value), acc) {
			t.Fatalf("the value %x does not give the accumulator %x", value, acc)
		}
		if got, err := CutEncoded(AppendEncoded(nil, acc)); err != nil || !bytes.Equal(got, acc) {
			t.Fatalf("got %x and the error %v, want %x", got, err, acc)
		}
	})
}
