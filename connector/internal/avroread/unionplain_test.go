package avroread

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const paymentsSchema = `{"type":"record","name":"Payments","fields":[{"name":"By","type":{"type":"array","items":["null",
	{"type":"record","name":"Card","fields":[{"name":"Number","type":"string"}]},
	{"type":"record","name":"Bank","fields":[{"name":"IBAN","type":"string"}]},
	{"type":"record","name":"Abroad","fields":[{"name":"IBAN","type":"string"},{"name":"BIC","type":"string"}]}]}}]}`

type payments struct{ By []any }

func paymentsWriter(tb testing.TB) *Writer {
	w, err := WriterFor(reflect.TypeFor[payments](), paymentsSchema)
	if err != nil {
		tb.Fatal(err)
	}
	return w
}

func TestOnlyValuesWithoutAChoiceSkipTheTags(t *testing.T) {
	w := paymentsWriter(t)
	for _, c := range []struct {
		value any
		plain bool
		want  string
	}{
		{nil, true, "\x00"},
		{&struct{ Number string }{"1"}, true, "\x02\x021"},
		{struct{ IBAN string }{"2"}, true, "\x04\x022"},
		{struct{ IBAN, BIC string }{"2", "3"}, false, "\x06\x022\x023"},
		{struct{ Number, Lost string }{"1", "x"}, false, "\x02\x021"},
		{object{"IBAN": "2"}, true, "\x04\x022"},
		{map[string]string{"Number": "1"}, true, "\x02\x021"},
		{object{"Abroad": object{"IBAN": "2", "BIC": "3"}}, true, "\x06\x022\x023"},
		{object{"IBAN": "2", "BIC": "3"}, false, "\x06\x022\x023"},
		{object{"Number": "1", "Lost": "x"}, false, "\x02\x021"},
	} {
		p := &payments{[]any{c.value}}
		if plain := w.unions.isPlain(reflect.ValueOf(p), 0); plain != c.plain {
			t.Errorf("%+v: plain is %v", c.value, plain)
		}
		got, err := w.Append(t.Context(), nil, p)
		if want := []byte("\x02" + c.want + "\x00"); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%+v: got %q, %v; want %q", c.value, got, err, want)
		}
	}
}

const methodsSchema = `{"type":"record","name":"Payment","fields":[{"name":"id","type":"string"},
	{"name":"method","type":[
	{"type":"record","name":"Card","fields":[{"name":"brand","type":"string"},{"name":"fee","type":"double"}]},
	{"type":"record","name":"Transfer","fields":[{"name":"account","type":"string"},{"name":"fee","type":"float"},
		{"name":"note","type":"string","default":""}]}]}]}`

func TestAMapWithOnePossibleBranchIsNotCopied(t *testing.T) {
	w, err := WriterFor(reflect.TypeFor[object](), methodsSchema)
	expect.NoError(t, err)
	payment, buffer := &object{"id": "p1", "method": object{"brand": "a", "fee": 0.5}}, make([]byte, 0, 64)
	n := testing.AllocsPerRun(100, func() { _, err = w.Append(t.Context(), buffer, payment) })
	if err != nil || n > 12 { // A tagged copy takes about 40.
		t.Errorf("%v allocations, %v", n, err)
	}
}

func TestAMapIsCheckedForRoundingInItsOwnBranch(t *testing.T) {
	w, err := WriterFor(reflect.TypeFor[object](), methodsSchema)
	expect.NoError(t, err)
	_, err = w.Append(t.Context(), nil, &object{"id": "p1", "method": object{"brand": "a", "fee": 1e60}})
	expect.NoError(t, err)
	_, err = w.Append(t.Context(), nil, &object{"id": "p1", "method": object{"account": "a", "fee": 1e60}})
	expect.Error(t, err, "would become infinite")
}

// The library gives the field note the default null, so it would take the first branch and lose the digits.
func TestABranchOfNullableFieldsTakesNoOtherValue(t *testing.T) {
	type payment struct{ By any }
	w, err := WriterFor(reflect.TypeFor[payment](), `{"type":"record","name":"Payment","fields":[{"name":"By","type":[
		{"type":"record","name":"Cash","fields":[{"name":"Note","type":["null","string"]}]},
		{"type":"record","name":"Card","fields":[{"name":"Digits","type":"string"}]}]}]}`)
	expect.NoError(t, err)
	for _, value := range []any{object{"Digits": "12"}, struct{ Digits string }{"12"}} {
		if got, err := w.Append(t.Context(), nil, &payment{value}); string(got) != "\x02\x0412" || err != nil {
			t.Errorf("%T: got %q, %v", value, got, err)
		}
	}
}

// randomUnion returns a record with a union u of three records, each with some of the fields a, b and c.
func randomUnion(rng *rand.Rand) string {
	types := []string{
		`"string"`, `"long"`, `["null","string"]`, `["string","null"]`, `["null","long","string"]`, `"string","default":""`,
	}
	var branches []string
	for i := range 3 {
		var fields []string
		for _, name := range []string{"a", "b", "c"} {
			if rng.IntN(2) == 0 {
				fields = append(fields, fmt.Sprintf(`{"name":%q,"type":%s}`, name, types[rng.IntN(len(types))]))
			}
		}
		branches = append(branches, fmt.Sprintf(`{"type":"record","name":"R%d","fields":[%s]}`, i, strings.Join(fields, ",")))
	}
	return `{"type":"record","name":"T","fields":[{"name":"u","type":[` + strings.Join(branches, ",") + `]}]}`
}

// Each map is written as its tagged copy would be, whether or not it takes the shortcut.
func TestTheShortcutForMapsChangesNoResult(t *testing.T) {
	rng, values := rand.New(rand.NewPCG(1, 2)), []any{"s", "t", int64(1), nil, object{"a": "s"}}
	ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.DiscardHandler)))
	for range 200 {
		schema := randomUnion(rng)
		w, err := WriterFor(reflect.TypeFor[object](), schema)
		expect.NoError(t, err)
		for subset := range 16 {
			u := object{}
			for i, key := range []string{"a", "b", "c", "R1"} {
				if subset>>i&1 == 1 {
					u[key] = values[rng.IntN(len(values))]
				}
			}
			record := &object{"u": u}
			var want []byte
			tagged, wantErr := w.unions.tagged(ctx, reflect.ValueOf(record), 0)
			if wantErr == nil {
				want, wantErr = w.schema.AppendEncode(nil, tagged)
			}
			if got, err := w.Append(ctx, nil, record); !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) {
				t.Fatalf("%v in %s: got %q, %v; want %q, %v", u, schema, got, err, want, wantErr)
			}
		}
	}
}

func BenchmarkWriteUnion(b *testing.B) {
	w := paymentsWriter(b)
	run := func(name string, w *Writer, value any) {
		b.Run(name, func(b *testing.B) {
			p, buffer := &payments{[]any{value}}, make([]byte, 0, 64)
			for b.Loop() {
				if _, err := w.Append(b.Context(), buffer, p); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("library", InferredWriter(w.schema), struct{ Number string }{"1"})
	run("plain", w, struct{ Number string }{"1"})
	run("tagged", w, struct{ IBAN, BIC string }{"2", "3"})
}
