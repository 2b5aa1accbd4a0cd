package heap

import (
	"bytes"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/entry"
)

// foldFields are a number, a map whose keys and values take one byte, and timers.
func foldFields() []*entry.Field {
	return []*entry.Field{
		{Kind: entry.Value, Format: codec.Format{Size: 1}},
		{Kind: entry.Map, Key: codec.Format{Size: 1}},
		{Kind: entry.EventTimers},
	}
}

const (
	baseRow = "\x03N\x05\x00\x00\x00\x02a1b2"
	// rowPatch removes the number, changes the map and adds timers.
	rowPatch = "\x00\x02\x06\x06\x00\x00\x00\x01\x01a\x01c3\x01\x00\x00\x00T12345678"
)

func TestFoldRow(t *testing.T) {
	const emptyPatch = "\x00\x02\x02\x03\x00\x00\x00\x01\x00\x00"
	for _, c := range []struct{ name, patches, want string }{
		{"no patch", "", baseRow},
		{"patch", rowPatch, "\x06\x05\x00\x00\x00\x02b2c3\x01\x00\x00\x00T12345678"},
		{"repeated patch", rowPatch + rowPatch + emptyPatch, "\x02\x05\x00\x00\x00\x02b2c3"},
		{"replaced map", rowPatch + "\x00\x00\x02\x03\x00\x00\x00\x01z9" + emptyPatch, "\x02\x03\x00\x00\x00\x01z9"},
		{"patch of a removed map", "\x00\x00\x01N" + emptyPatch, ""},
		{"patch of a number", "\x00\x01\x01N", ""},
		{"no marker", baseRow, ""},
		{"truncated", rowPatch[:len(rowPatch)-1], ""},
	} {
		got, base, err := foldRow(foldFields(), []byte(baseRow+c.patches))
		if string(got) != c.want || (err != nil) != (c.want == "") || err == nil && base != len(baseRow) {
			t.Errorf("%s: got %q and a base of %d bytes, want %q; error %v", c.name, got, base, c.want, err)
		}
	}
	if err := new(rowParser).open(foldFields(), []byte(rowPatch)); err == nil {
		t.Error("a patch without a row is accepted")
	}
}

// Arbitrary bytes are refused, or fold into a row that has no patches.
func FuzzFoldRow(f *testing.F) {
	f.Add([]byte(baseRow))
	f.Add([]byte(baseRow + rowPatch + rowPatch))
	f.Fuzz(func(t *testing.T, row []byte) {
		once, _, err := foldRow(foldFields(), row)
		if err != nil {
			return
		}
		if twice, base, err := foldRow(foldFields(), once); err != nil || base != len(once) || !bytes.Equal(once, twice) {
			t.Fatalf("%q became %q; error %v", once, twice, err)
		}
	})
}
