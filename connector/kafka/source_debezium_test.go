package kafka

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
)

// describeEvent decodes a record, in which "" is nil.
func describeEvent(t *testing.T, key, value string) string {
	type id struct{ ID int64 }
	type row struct {
		Name  string
		Photo []byte
		List  []any
	}
	d := newDebeziumDecoder(t.Context(), codec.JSON[id](), codec.JSON[Debezium[row]](), newPlaceholders(nil))
	u, err := d.decode(&kgo.Record{Key: append([]byte(nil), key...), Value: append([]byte(nil), value...)})
	switch {
	case err != nil:
		return "error: " + err.Error()
	case u.Value == nil:
		return fmt.Sprint("delete ", u.Key.ID)
	}
	return fmt.Sprint("set ", u.Key.ID, " ", u.Value.Name)
}

const placeholderUUID = "b68a35a7-17ad-35b3-af2a-ae46edb4545a"

const debeziumUpdate = `{"before":{"name":7},"after":{"name":"ann"},"source":{"schema":"public"},"op":"u"}`

func withSchema(payload string) string {
	return `{"schema":{"type":"struct","fields":[{"field":"op"}]},"payload":` + payload + `}`
}

func TestDebeziumEvents(t *testing.T) {
	const key = `{"id":1}`
	for _, c := range [][3]string{
		{key, debeziumUpdate, "set 1 ann"},
		{`{"id":0}`, debeziumUpdate, "set 0 ann"},
		{withSchema(key), withSchema(debeziumUpdate), "set 1 ann"},
		{key, ` { "payload": ` + debeziumUpdate + `, "schema": null}`, "set 1 ann"},
		{key, `{"op":"d","before":{"name":"ann"},"after":null}`, "delete 1"},
		{key, "", "delete 1"},
		{key, `{"schema":null,"payload":null}`, "delete 1"},
		{"", debeziumUpdate, "has no key"},
		{"", "", "has no key"},
		{"{}", debeziumUpdate, "has no key"},
		{`{"id":null}`, debeziumUpdate, "has no key"},
		{withSchema("null"), debeziumUpdate, "has no key"},
		{`{"id":1,"tenant":2}`, debeziumUpdate, `the key has the column "tenant"`},
		{`{"id":"x"}`, debeziumUpdate, "error: key: "},
		{key, `{"op":`, "read the Debezium envelope"},
		{key, `{"name":"ann"}`, "not a Debezium envelope"},
		{key, `{"op":"u"}`, `no row in "after"`},
		{key, `{"op":"` + strings.Repeat("x", 20_000) + `"}`, "only c, r, u and d"},
		{key, `{"op":"m","after":{}}`, "only c, r, u and d"},
		{"", `{"op":"t"}`, "was truncated"},
		{key, `{"op":"u","after":{"name":"` + defaultPlaceholder + `"}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"photo":"` + base64.StdEncoding.EncodeToString([]byte(defaultPlaceholder)) + `"}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"list":` + strings.ReplaceAll(fmt.Sprint([]byte(defaultPlaceholder)), " ", ",") + `}}`, "REPLICA IDENTITY FULL"},
		{key, fmt.Sprintf(`{"op":"u","after":{"name":"%x"}}`, defaultPlaceholder), "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"name":"` + base64.URLEncoding.EncodeToString([]byte(defaultPlaceholder)) + `"}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"list":` + strings.ReplaceAll(fmt.Sprint([]byte(defaultPlaceholder)), " ", ".0,") + `}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"list":["` + placeholderUUID + `"]}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"name":"{\"` + defaultPlaceholder + `\":\"` + defaultPlaceholder + `\"}"}}`, "REPLICA IDENTITY FULL"},
		{key, `{"op":"u","after":{"name":"ann","unread":"` + defaultPlaceholder + `"}}`, "set 1 ann"},
	} {
		if got := describeEvent(t, c[0], c[1]); !strings.Contains(got, c[2]) || len(got) > 1000 {
			t.Errorf("key %s, value %s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestPlaceholderInAvroFloats(t *testing.T) {
	floats, doubles := make([]float32, len(defaultPlaceholder)), make([]float64, len(defaultPlaceholder))
	for i, c := range defaultPlaceholder {
		floats[i], doubles[i] = float32(c), float64(c)
	}
	all := newPlaceholders(nil)
	for _, array := range []any{floats, doubles} {
		if data, err := binary.Append(nil, binary.LittleEndian, array); err != nil || !all.mayOccurIn(data) || all.checkRow(array) == nil {
			t.Errorf("the placeholder in a %T is not found (error: %v)", array, err)
		}
	}
}

func FuzzDebezium(f *testing.F) {
	f.Add(withSchema(`{"id":1}`), withSchema(debeziumUpdate))
	f.Add("", debeziumUpdate)
	f.Fuzz(func(t *testing.T, key, value string) {
		if got := describeEvent(t, key, value); key == "" && !strings.HasPrefix(got, "error: ") {
			t.Errorf("a record without a key gives %q", got)
		}
	})
}
