package avroread

import (
	"bytes"
	"reflect"
	"testing"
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
		{object{"IBAN": "2"}, false, "\x04\x022"},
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
