package codec_test

import (
	"bytes"
	"testing"

	"github.com/weirstream/weir/codec"
)

// encodeOld returns the bytes of v in earlier releases, and the present codec.
func encodeOld[T any](t *testing.T, v T) ([]byte, codec.Codec[T]) {
	t.Helper()
	old, err := codec.Lossy[T]()
	if err != nil {
		t.Fatal(err)
	}
	current, err := codec.For[T]()
	if err != nil {
		t.Fatal(err)
	}
	data, err := old.Append(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	return data, current
}

type Origin struct{ Host string }

// Records in a topic carry no format, so Decode itself must read the old bytes.
func TestForDecodesOldRecordsOfATypeThatShadowsAField(t *testing.T) {
	type event struct {
		Origin
		Host string
	}
	data, current := encodeOld(t, event{Host: "db-1"})
	if got, err := current.Decode(data); err != nil || got.Host != "db-1" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestForKeepsTheBytesOfATypeThatEmbedsAPointer(t *testing.T) {
	type event struct {
		*Origin
		Count int
	}
	v := event{&Origin{"db-1"}, 7}
	want, current := encodeOld(t, v)
	if got, err := current.Append(nil, v); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
