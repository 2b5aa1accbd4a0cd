package snapshot

import (
	"bytes"
	"errors"
	"testing"
)

func patched(keySize int, timed bool, base []byte, patches ...[]byte) ([]byte, error) {
	m := NewMapPatches(keySize, timed)
	for _, p := range patches {
		if err := m.Add(p); err != nil {
			return nil, err
		}
	}
	return m.Apply(base)
}

// Keys and values take one byte each.
func TestMapPatches(t *testing.T) {
	const base = "\x03a1b2c3"
	for _, c := range []struct{ first, second, want string }{
		{"\x01\x00\x00", "\x01\x00\x00", base},
		{"\x01\x01b\x02d4a5", "\x01\x00\x00", "\x03a5c3d4"},
		{"\x01\x02bx\x01b7", "\x01\x00\x00", "\x03a1b7c3"},
		{"\x01\x01a\x01d4", "\x01\x01d\x01a6", "\x03a6b2c3"},
		{"\x01\x03abc\x00", "\x01\x00\x00", "\x00"},
		{"\x01\x00\x00", "\x02\x00\x00", ""},
		{"\x01\x00\x01a", "\x01\x00\x00", ""},
		{"\x01\x00\x00x", "\x01\x00\x00", ""},
	} {
		got, err := patched(1, false, []byte(base), []byte(c.first), []byte(c.second))
		if string(got) != c.want || errors.Is(err, ErrMalformed) != (c.want == "") {
			t.Errorf("%q, %q: got %q, want %q; error %v", c.first, c.second, got, c.want, err)
		}
	}
}

// Arbitrary bytes are refused as malformed, or give a map that the same patch does not change.
func FuzzMapPatches(f *testing.F) {
	f.Add(uint8(1), false, []byte("\x03a1b2c3"), []byte("\x01\x01b\x02d4a5"))
	f.Add(uint8(0), true, []byte("\x0112345678\x01a\x02xy"), []byte("\x00\x01\x01a\x0187654321\x00\x00"))
	f.Fuzz(func(t *testing.T, keySize uint8, timed bool, base, patch []byte) {
		once, err := patched(int(keySize), timed, base, patch)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatal(err)
			}
			return
		}
		if twice, err := patched(int(keySize), timed, once, patch); err != nil || !bytes.Equal(once, twice) {
			t.Fatalf("%q became %q; error %v", once, twice, err)
		}
	})
}
