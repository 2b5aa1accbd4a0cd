package avroread

import (
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

var timedSchema = record("R", "id", `"long"`, "time", `{"type":"long","logicalType":"timestamp-millis"}`)

// refusesEmbedded checks that T is refused for an embedded field.
func refusesEmbedded[T any](t *testing.T, want string) {
	t.Helper()
	_, err := newDecoder[T](timedSchema)
	expect.Error(t, err, want, `avro:"name"`)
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
	refusesEmbedded[plain](t, "field Time of")
	refusesEmbedded[struct{ plain }](t, "field Time of")
	refusesEmbedded[pointer](t, "field Time of")
	refusesEmbedded[wrapped](t, "field Timestamp of")
	_, err := newDecoder[locked](timedSchema)
	expect.NoError(t, err)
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
