package protoschema

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/prototest"
)

// Confluent's registry turns each json_name of a descriptor into an option, and compares texts.
func TestLookUpAddsNoOptions(t *testing.T) {
	s := newFake(t)
	s.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		var request sr.Schema
		_ = json.NewDecoder(r.Body).Decode(&request)
		file, _ := parseFile(request.Schema)
		for _, m := range file.GetMessageType() {
			if m.Field[0].JsonName == nil && m.Field[1].GetJsonName() == "own" {
				fmt.Fprint(w, `{"subject":"m","id":7,"version":1,"schemaType":"PROTOBUF"}`)
				return true
			}
		}
		http.Error(w, `{"error_code":40403,"message":"Schema not found"}`, http.StatusNotFound)
		return true
	})
	m := prototest.Files{"m.proto": `syntax = "proto3"; message M { string file_name = 1; string b = 2 [json_name = "own"]; }`}.Message(t, "m.proto", "M", "")
	if b, err := newCodec(t, s.URL(), m, registry.Subject("m"), registry.LookUp()).Append(nil, m); err != nil || string(b) != string(record(t, 7, "\x00", m)) {
		t.Errorf("wrote %x, %v", b, err)
	}
}

func TestWritingWithASchemaInText(t *testing.T) {
	const a, b, enum = `optional int64 a = 1;`, `optional E b = 2;`, `enum E { X = 0; Y = 1; }`
	m := prototest.Files{"m.proto": `syntax = "proto2"; message M {` + a + b + enum + `}`}.Message(t, "m.proto", "M", "a: 1")
	schema := func(fields string) sr.Schema {
		return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto2"; option java_package = "x"; message First {} message M {` + fields + `}`}
	}
	for _, c := range []struct {
		fields, want string
		usable       bool
	}{
		{a + b + enum + `optional string c = 3;`, "only the schema has field", true},
		{`optional int64 renamed = 1;` + b + enum, "only the schema has field", true},
		{a + b + `enum E { X = 0; Y = 1; Z = 2; }`, "has more values", true},
		{a + b + `enum E { X = 0; }`, "lacks value Y", false},
		{a + b + enum + `required string c = 3;`, "only the schema requires", false},
		{a, "lacks field M.b", false},
		{`optional int32 a = 1;` + b + enum, "field M.a is int64", false},
		{`oneof o { int64 a = 1; E b = 2; }` + enum, "shares a oneof", false},
	} {
		s := newFake(t)
		write := func(option registry.Option, wantID int) error {
			got, err := newCodec(t, s.URL(), m, registry.Subject("m"), option).Append(nil, m)
			if err == nil && string(got) != string(record(t, wantID, "\x02\x02", m)) {
				t.Errorf("%s: wrote %x, want the second message of schema %d", c.fields, got, wantID)
			}
			return err
		}
		s.SeedSchema("m", 2, 12, schema(c.fields))
		wantError(t, write(registry.LookUp(), 0), fatal, c.want)
		if err := write(registry.UseLatest(), 12); !c.usable {
			wantError(t, err, fatal, c.want)
		} else if err != nil {
			t.Error(err)
		}
		s.SeedSchema("m", 1, 11, schema(enum+`optional .M.E b = 2;`+a))
		if err := write(registry.LookUp(), 11); err != nil {
			t.Error(err)
		}
	}
	url := newFake(t).URL()
	_, err := newCodec(t, url, m, registry.UseID(registerText(t, url, ""))).Append(nil, m)
	wantError(t, err, fatal, "has no message M")
}
