package avroread

import (
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

var timedSchema = record("R", "id", `"long"`, "time", `{"type":"long","logicalType":"timestamp-millis"}`)

// warns checks that T gives one warning with the text want, or none if that is empty.
func warns[T any](t *testing.T, want string) {
	t.Helper()
	d, err := newDecoder[T](timedSchema)
	if err != nil {
		t.Fatal(err)
	}
	if len(d.Warnings) != min(len(want), 1) || !strings.Contains(strings.Join(d.Warnings, ""), want) {
		t.Errorf("warnings %q, want %q", d.Warnings, want)
	}
}

func TestEmbeddedTimes(t *testing.T) {
	type (
		plain struct {
			time.Time
			ID int
		}
		pointer struct {
			*time.Time
			ID int
		}
		wrapped struct {
			codec.Timestamp
			ID int
		}
		tagged struct {
			time.Time `avro:"time"`
			ID        int
		}
		locked struct {
			sync.Mutex
			ID int
		}
	)
	warns[plain](t, "field Time of")
	warns[struct{ plain }](t, "field Time of")
	warns[pointer](t, "field Time of")
	warns[wrapped](t, "field Timestamp of")
	warns[tagged](t, "")
	warns[locked](t, "")
	reads(t, tagged{Time: time.UnixMilli(5).UTC(), ID: 1}, timedSchema, 1, 5)
}

func TestDeletionMarkYieldsToAField(t *testing.T) {
	s, err := Parse(`{"type":"record","name":"r","fields":[{"name":"id","type":"int"},{"name":"__deleted","type":"boolean"}]}`)
	if err != nil {
		t.Fatal(err)
	}
	if m := NewDeletionMark(s, reflect.TypeFor[struct{ ID int }]()); !m.IsSet([]byte{2, 1}) || m.IsSet([]byte{2, 0}) || m.IsSet([]byte{2}) {
		t.Error("the mark is not read")
	}
	for _, typ := range []reflect.Type{reflect.TypeFor[struct{ Deleted bool }](), reflect.TypeFor[map[string]any]()} {
		if NewDeletionMark(s, typ).IsSet([]byte{2, 1}) {
			t.Errorf("%v does not get the mark itself", typ)
		}
	}
}
