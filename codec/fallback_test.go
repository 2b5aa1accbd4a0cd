package codec_test

import (
	"testing"

	"github.com/weirstream/weir/codec"
)

// Records in a topic carry no format, so Decode itself must read the old bytes.
func TestForDecodesOldRecordsOfATypeThatEmbedsAPointer(t *testing.T) {
	type Origin struct{ Host string }
	type event struct {
		*Origin
		Count int
	}
	old, err := codec.Lossy[event]()
	if err != nil {
		t.Fatal(err)
	}
	current, err := codec.For[event]()
	if err != nil {
		t.Fatal(err)
	}
	data, err := old.Append(nil, event{&Origin{"db-1"}, 7})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := current.Decode(data); err != nil || got.Origin == nil || got.Host != "db-1" || got.Count != 7 {
		t.Errorf("got %+v, %v", got, err)
	}
}
