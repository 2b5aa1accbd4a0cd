//go:build long

package registry

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func logicalType(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

// wantWritten writes v as the column V of a record. want is the varints of the column, or
// the text of an error.
func wantWritten[V any](t *testing.T, column string, v V, want ...any) {
	t.Helper()
	type row struct{ V V }
	schema := `{"type":"record","name":"Row","fields":[{"name":"V","type":` + column + `}]}`
	got, err := newAvro[row](t, newServer(t).client(), Subject("rows-value"), Schema(schema)).Append(nil, row{v})
	if text, ok := want[0].(string); ok {
		expect.Error(t, err, "V", text)
		return
	}
	b := prefix(1)
	for _, n := range want {
		b = binary.AppendVarint(b, int64(n.(int)))
	}
	if err != nil || string(got) != string(b) {
		t.Errorf("%T as %s: got %x, %v, want %x", v, column, got, err, b)
	}
}

func TestAvroWritesEpochsInTheUnitOfTheColumn(t *testing.T) {
	millis := logicalType("long", "timestamp-millis")
	micros := logicalType("long", "timestamp-micros")
	nanos := logicalType("long", "timestamp-nanos")
	date, ms := logicalType("int", "date"), codec.UnixMillis(2)
	wantWritten(t, micros, ms, 2000)
	wantWritten(t, millis, ms, 2)
	wantWritten(t, `"long"`, ms, 2)
	wantWritten(t, nanos, codec.UnixMicros(-3), -3000)
	wantWritten(t, millis, codec.UnixMicros(-3000), -3)
	wantWritten(t, millis, codec.UnixSeconds(1.123), 1123)
	wantWritten(t, date, codec.UnixSeconds(-86400), -1)
	wantWritten(t, logicalType("long", "local-timestamp-micros"), ms, 2000)
	wantWritten(t, `{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, ms, 2000)
	wantWritten(t, `"long","logicalType":"timestamp-micros"`, ms, 2000)
	wantWritten(t, `["null","long"],"logicalType":"timestamp-micros"`, &ms, 1, 2000)

	stamp := codec.Timestamp{Time: time.Unix(0, 2001)}
	wantWritten(t, nanos, stamp, 2001)
	wantWritten(t, micros, stamp, "more precise")
	wantWritten(t, `["null",`+millis+`]`, &codec.Timestamp{Time: time.UnixMilli(2)}, 1, 2)
	wantWritten(t, `["null",`+millis+`]`, (*codec.Timestamp)(nil), 0)

	list := `{"type":"array","items":` + micros + `}`
	wantWritten(t, `["null",`+micros+`]`, &ms, 1, 2000)
	wantWritten(t, `["null",`+micros+`]`, (*codec.UnixMillis)(nil), 0)
	wantWritten[any](t, `["null","string",`+micros+`]`, ms, 2, 2000)
	wantWritten(t, list, []codec.UnixMillis{2}, 1, 2000, 0)
	wantWritten(t, list, []any{ms, time.UnixMicro(5), int64(7)}, 3, 2000, 5, 7, 0)
	wantWritten(t, `{"type":"array","items":["null",`+micros+`]}`, []*codec.UnixMillis{&ms}, 1, 1, 2000, 0)
	wantWritten(t, `{"type":"map","values":`+micros+`}`, map[string]codec.UnixMillis{"": 2}, 1, 0, 2000, 0)
	type chain struct {
		At   codec.UnixMillis
		Day  time.Time
		Next *chain
	}
	day := time.Unix(86400, 0).UTC()
	wantWritten(t, `{"type":"record","name":"C","fields":[{"name":"At","type":`+micros+`},{"name":"Day","type":`+date+`},{"name":"Next","type":["null","C"]}]}`,
		chain{1, day, &chain{2, day, nil}}, 1000, 1, 1, 2000, 1, 0)

	wantWritten(t, millis, codec.UnixMicros(1), "more precise")
	wantWritten(t, `["null",`+date+`]`, &ms, "more precise")
	wantWritten(t, nanos, codec.UnixSeconds(1e11), "overflows")
	wantWritten(t, micros, codec.UnixMillis(math.MaxInt64), "outside the years")
	wantWritten(t, micros, codec.UnixSeconds(math.NaN()), "outside the years")
	wantWritten(t, logicalType("int", "time-millis"), ms, "time.Duration")
}
