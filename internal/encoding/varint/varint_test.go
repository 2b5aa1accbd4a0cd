package varint

import (
	"encoding/binary"
	"testing"
)

func FuzzReader(f *testing.F) {
	f.Add("topic", int64(-7))
	f.Add("\xff\xff\x7f", int64(1)<<40)
	f.Fuzz(func(t *testing.T, text string, n int64) {
		read := func(data []byte) (string, int64, error) {
			r := Reader{Rest: data}
			return r.Text(), int64(r.Int32()), r.End()
		}
		if got, _, _ := read([]byte(text)); len(got) > len(text) {
			t.Errorf("read %q from %q", got, text)
		}
		data := binary.AppendVarint(AppendString(nil, text), n)
		if gotText, gotN, err := read(data); gotText != text || (err == nil) != (int64(int32(n)) == n) || err == nil && gotN != n {
			t.Errorf("got %q, %d, %v", gotText, gotN, err)
		}
		for _, damaged := range [][]byte{data[:len(data)/2], data[:len(data)-1], append(data, 0)} {
			if _, _, err := read(damaged); err == nil {
				t.Errorf("%x is accepted", damaged)
			}
		}
	})
}
