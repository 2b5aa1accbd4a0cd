//go:build long

package tables

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const debeziumOrders = `CREATE TABLE orders (id int PRIMARY KEY, price numeric(10,2), huge numeric(40,5), ratio numeric, cash money,
		day date, at timestamp, coarse timestamp(3), zoned timestamptz, clock time(3), span interval, doc jsonb,
		prices numeric(6,2)[], days date[], note text DEFAULT 'none', large text);
	ALTER TABLE orders ALTER large SET STORAGE EXTERNAL;
	SELECT setseed(0.5);` + "INSERT INTO orders " + randomDebeziumOrders + "generate_series(1, 50) i"

// randomDebeziumOrders lacks the source of the ids i. The seconds of an interval are binary fractions, because
// Debezium computes with a float and can lose a microsecond otherwise.
const randomDebeziumOrders = `SELECT i, random() * 2000 - 1000, (random()::numeric - 0.5) * 1e34, round((random()::numeric - 0.5) * 10, i % 9), (random() * 100)::numeric,
	date '1970-01-01' + (random() * 60000 - 30000)::int, timestamp '1970-01-01' + (random() - 0.5) * interval '60000 days',
	timestamp '2026-01-01' + random() * interval '1 day', timestamptz '2026-01-01 00:00+02' + random() * interval '1 day',
	time '00:00' + random() * interval '23 hours', round((random() - 0.5) * 2e7) * interval '15625 microseconds', jsonb_build_object('n', i, 'text', 'a "é" \ b'),
	ARRAY[random() * 100, NULL], ARRAY[date '2024-03-01' + i], CASE WHEN i % 2 = 0 THEN 'even' END FROM `

const debeziumChanges = "INSERT INTO orders " + randomDebeziumOrders + `generate_series(51, 100) i;
	UPDATE orders SET price = -price, day = day + 1, note = NULL WHERE id % 3 = 0;
	UPDATE orders SET id = -id WHERE id % 10 = 0;
	DELETE FROM orders WHERE id % 7 = 0`

type debeziumOrder struct {
	Price                   float64
	Huge, Ratio, Cash, Note *string
	Day, At, Coarse, Zoned  time.Time
	Clock, Span             time.Duration
	Doc                     struct {
		N    int
		Text string
	}
	Prices []*float64
	Days   []string
}

// wantOrders compares rows with the JSON that the server makes of its table.
// Debezium removes the trailing zeros of a decimal whose scale varies.
func (p *debeziumPipeline) wantOrders(rows map[int]debeziumOrder, warnings string, err error) {
	p.Helper()
	expect.NoError(p.T, err)
	var want map[int]debeziumOrder
	expect.NoError(p.T, p.db.QueryRow(p.Context(), `SELECT jsonb_object_agg(id, to_jsonb(o) || jsonb_build_object('huge', huge::text, 'ratio', trim_scale(ratio)::text,
		'cash', cash::numeric::text, 'day', to_char(day, 'YYYY-MM-DD"T00:00:00Z"'), 'at', replace(at::text, ' ', 'T') || 'Z',
		'coarse', replace(coarse::text, ' ', 'T') || 'Z', 'zoned', replace((zoned AT TIME ZONE 'UTC')::text, ' ', 'T') || 'Z',
		'clock', (extract(epoch FROM clock) * 1e9)::bigint, 'span', (extract(epoch FROM span) * 1e9)::bigint)) FROM orders o`).Scan(&want))
	if len(rows) != len(want) || strings.Contains(warnings, "column=") {
		p.Errorf("got %d rows, want %d; warnings: %s", len(rows), len(want), warnings)
	}
	for id, row := range want {
		gotText, _ := json.Marshal(rows[id])
		if wantText, _ := json.Marshal(row); string(gotText) != string(wantText) {
			p.Fatalf("row %d:\n got %s\nwant %s", id, gotText, wantText)
		}
	}
}

func TestRealDebeziumConfigurationOfTheManual(t *testing.T) {
	p := startDebezium(t, debeziumOrders)
	p.wantOrders(readDebeziumEvents[debeziumOrder](p))
	p.change(debeziumChanges)
	p.change("ALTER TABLE orders ALTER price TYPE numeric(12,4); UPDATE orders SET price = price / 100 WHERE id % 2 = 0")
	p.wantOrders(readDebeziumEvents[debeziumOrder](p))

	type raw struct {
		Price []byte
		Day   int32
		Span  int64
		Doc   string
	}
	p.change(`UPDATE orders SET price = 0.1999, day = '2024-03-01', span = '1 hour', doc = '{}', large = repeat('x', 5000) WHERE id = 1`)
	if rows, _, err := readDebeziumEvents[raw](p); err != nil || fmt.Sprint(rows[1]) != "{[7 207] 19783 3600000000 {}}" {
		t.Errorf("the raw form is %v, %v", rows[1], err)
	}

	p.change("UPDATE orders SET note = 'changed' WHERE id = 1")
	p.wantOrders(readDebeziumEvents[debeziumOrder](p))
	_, _, err := readDebeziumEvents[struct{ Large string }](p)
	expect.Error(t, err, "REPLICA IDENTITY FULL")

	p.change("TRUNCATE orders")
	_, _, err = readDebeziumEvents[debeziumOrder](p)
	expect.Error(t, err, "was truncated")
}

func TestRealDebeziumFlattenedEvents(t *testing.T) {
	p := startDebezium(t, debeziumOrders, "transforms=flat", "transforms.flat.type=io.debezium.transforms.ExtractNewRecordState",
		"transforms.flat.delete.tombstone.handling.mode=rewrite", "transforms.flat.replace.null.with.default=false",
		"time.precision.mode=isostring", "value.converter.decimal.format=NUMERIC")
	p.change(debeziumChanges)
	type flat struct {
		debeziumOrder
		Days []time.Time // A string would keep the zone that the connector appends.
	}
	rows, warnings, err := readDebezium(p, kafka.TableSource(debeziumTopic, codec.JSON[primaryKey](), codec.JSON[flat](), kafka.Until(kafka.Latest())))
	converted := map[int]debeziumOrder{}
	for id, row := range rows {
		row.debeziumOrder.Days = []string{row.Days[0].Format(time.DateOnly)}
		converted[id] = row.debeziumOrder
	}
	p.wantOrders(converted, warnings, err)

	p.change("TRUNCATE orders")
	rows, _, err = readDebezium(p, kafka.TableSource(debeziumTopic, codec.JSON[primaryKey](), codec.JSON[flat](), kafka.Until(kafka.Latest())))
	if err != nil || len(rows) != len(converted) {
		t.Errorf("the manual says that the transformation drops a truncation, but got %d of %d rows, %v", len(rows), len(converted), err)
	}
}

const (
	keysWithoutSchema   = "key.converter.schemas.enable=false"
	valuesWithoutSchema = "value.converter.schemas.enable=false"
	oneOrder            = `CREATE TABLE orders (id int PRIMARY KEY, price numeric(10,2), day date, at timestamp, span interval);
		INSERT INTO orders VALUES (1, 19.99, '2024-03-01', '2026-03-01 12:00', '1 hour')`
)

func TestRealDebeziumDefaultsWithoutSchemas(t *testing.T) {
	p := startDebezium(t, oneOrder, keysWithoutSchema, valuesWithoutSchema)
	_, _, err := readDebeziumEvents[struct{ Price float64 }](p)
	expect.Error(t, err, "decimal.handling.mode=double")
	_, _, err = readDebeziumEvents[struct{ At time.Time }](p)
	expect.Error(t, err, "time.precision.mode=isostring")
	_, warnings, err := readDebeziumEvents[struct {
		Price string
		Day   codec.UnixSeconds
		Span  time.Duration
	}](p)
	expect.NoError(t, err)
	for _, column := range []string{"price", "day", "span"} {
		if !strings.Contains(warnings, "column="+column) {
			t.Errorf("no warning names the column %s: %s", column, warnings)
		}
	}
}

func TestRealDebeziumSettingsThatTheErrorsName(t *testing.T) {
	p := startDebezium(t, oneOrder, keysWithoutSchema, valuesWithoutSchema, "decimal.handling.mode=double", "time.precision.mode=isostring")
	rows, _, err := readDebeziumEvents[struct {
		Price float64
		Day   string
		At    time.Time
		Span  int64
	}](p)
	if got := fmt.Sprint(rows[1]); err != nil || got != "{19.99 2024-03-01Z 2026-03-01 12:00:00 +0000 UTC 3600000000}" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestRealDebeziumCustomPlaceholder(t *testing.T) {
	const placeholder = "<not sent>"
	p := startDebezium(t, `CREATE TABLE orders (id int PRIMARY KEY, n int, text text, photo bytea, doc jsonb, numbers int[], ids uuid[]);
		INSERT INTO orders SELECT 1, 0, string_agg(u::text, ''), convert_to(string_agg(u::text, ''), 'UTF8'), jsonb_build_object('a', jsonb_agg(u)),
			array_agg(hashtext(u::text)), array_agg(u) FROM (SELECT gen_random_uuid() u FROM generate_series(1, 3000)) r`,
		"unavailable.value.placeholder="+placeholder)
	p.change("UPDATE orders SET n = 1")
	option := kafka.UnavailableValue(placeholder)
	refused := func(_ any, _ string, err error) {
		t.Helper()
		expect.Error(t, err, "at offset 1", placeholder)
	}
	refused(readDebeziumEvents[struct{ Text string }](p, option))
	refused(readDebeziumEvents[struct{ Photo []byte }](p, option))
	refused(readDebeziumEvents[struct{ Doc map[string]any }](p, option))
	refused(readDebeziumEvents[struct{ Numbers []int }](p, option))
	refused(readDebeziumEvents[struct{ IDs []string }](p, option))
	if rows, _, err := readDebeziumEvents[struct{ N int }](p, option); err != nil || rows[1].N != 1 {
		t.Errorf("got %v, %v", rows, err)
	}
}
