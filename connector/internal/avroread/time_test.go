package avroread

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/codec"
)

func TestUnixTimesTakeTheUnitOfTheColumn(t *testing.T) {
	const (
		micros = `{"type":"long","logicalType":"timestamp-micros"}`
		millis = `{"type":"long","logicalType":"timestamp-millis"}`
	)
	for _, typ := range []string{micros, `{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`} {
		reads(t, cell[codec.UnixSeconds]{-1.5}, column(typ), -1500000)
		reads(t, cell[codec.UnixMillis]{-1500}, column(typ), -1500000)
		reads(t, cell[codec.UnixMicros]{1500001}, column(typ), 1500001)
		reads(t, cell[*codec.UnixMillis]{new(codec.UnixMillis(2))}, column(`["null",`+typ+`]`), 1, 2000)
		refuses[cell[codec.UnixMillis]](t, "codec.UnixMicros", column(typ), 1500001)
	}
	reads(t, cell[[]codec.UnixMicros]{[]codec.UnixMicros{2000}}, column(`{"type":"array","items":`+millis+`}`), 1, 2, 0)
	reads(t, cell[codec.UnixMillis]{86400000}, column(`{"type":"int","logicalType":"date"}`), 1)
	reads(t, cell[codec.UnixMillis]{7}, column(`"long"`), 7)
	refuses[cell[codec.UnixSeconds]](t, "9999", column(`"long"`), 1709296200123)
	refuses[cell[codec.UnixMillis]](t, "time.Duration", column(`{"type":"int","logicalType":"time-millis"}`), 1)

	type contradiction struct {
		V *codec.UnixMillis `avro:",timestamp-micros"`
	}
	if Check(reflect.TypeFor[contradiction]()) == nil {
		t.Error("a tag with another unit was accepted")
	}
}
