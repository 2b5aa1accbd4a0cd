package codec

import (
	"bytes"
	"testing"
)

func TestViewValuesAliasTheirSource(t *testing.T) {
	src := []byte("abcdef")
	srcs := [][]byte{src[:2], src[2:2], src[2:4], nil}
	texts, err := String().(Viewer[string]).View().DecodeBatch([]string{"before"}, srcs)
	check(t, err)
	blobs, err := Bytes().(Viewer[[]byte]).View().DecodeBatch([][]byte{[]byte("before")}, srcs)
	check(t, err)
	src[0], src[2] = 'A', 'C'
	for i, want := range []string{"before", "Ab", "", "Cd", ""} {
		if texts[i] != want || string(blobs[i]) != want || blobs[i] == nil {
			t.Errorf("value %d is %q and %q, want %q twice, not nil", i, texts[i], blobs[i], want)
		}
	}
	_ = append(blobs[1], '#')
	if !bytes.Equal(src, []byte("AbCdef")) {
		t.Errorf("appending to a value made its source %q", src)
	}
}

func TestViewOfDefinedTypes(t *testing.T) {
	c, err := For[raw]()
	check(t, err)
	got, err := c.(Viewer[raw]).View().Decode([]byte("abc"))
	check(t, err)
	if string(got) != "abc" {
		t.Errorf("got %q", got)
	}
}
