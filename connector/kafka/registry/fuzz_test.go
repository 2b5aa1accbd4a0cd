package registry

import (
	"bytes"
	"testing"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/connector/internal/avroread"
)

// known is a registry client whose schemas are already cached, so it sends no requests.
func known(t testing.TB, schemas ...string) *Registry {
	r, err := New()
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	close(done)
	for i, s := range schemas {
		parsed, err := avroread.Parse(s)
		if err != nil {
			t.Fatal(err)
		}
		r.fetches[schemaID{number: uint32(i)}] = &fetch{done: done, schema: parsed}
	}
	return r
}

// shape has a field of every kind.
type shape struct {
	ID    string           `avro:"id,alias=name"`
	N     int32            `avro:"n,default=3"`
	Parts []shape          `avro:"parts"`
	By    map[string]int64 `avro:"by"`
	Opt   *float64         `avro:"opt"`
	Raw   []byte           `avro:"raw"`
}

const shapeSchema = `{"type":"record","name":"S","fields":[{"name":"name","type":"string"},
	{"name":"parts","type":{"type":"array","items":"S"}},{"name":"by","type":{"type":"map","values":"int"}},
	{"name":"opt","type":["null","float"]},{"name":"raw","type":"bytes"},{"name":"left","type":{"type":"fixed","name":"F","size":3}}]}`

// FuzzDecode decodes arbitrary bytes. A value that decodes must decode again after it is encoded.
func FuzzDecode(f *testing.F) {
	f.Add(record(f, 0, shapeSchema, map[string]any{
		"name": "a", "parts": []any{}, "by": map[string]any{"x": int32(1)}, "opt": float32(1), "raw": []byte("r"), "left": []byte("abc"),
	}))
	f.Add([]byte("\x00\x00\x00\x00\x01\x02a\x06\x00\x00\x00\x00"))
	f.Add([]byte(`{"id":"a"}`))
	own, err := avro.SchemaFor[shape](avro.WithName("shape"))
	if err != nil {
		f.Fatal(err)
	}
	r := known(f, shapeSchema, own.String())
	r.fetches[schemaID{isGUID: true}] = r.fetches[schemaID{}]
	f.Add(append([]byte{1}, make([]byte, 30)...))
	read := newAvro[shape](f, r, AcceptRecords("S", "shape"))
	write := newAvro[shape](f, r, Subject("s")).(*avroCodec[shape])
	write.writer.prefix.Store(&[]byte{0, 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, src []byte) {
		src = bytes.Clone(src)
		if len(src) >= guidHeaderSize && src[0] == 1 {
			clear(src[1:guidHeaderSize])
		} else if len(src) >= headerSize {
			src[1], src[2], src[3], src[4] = 0, 0, 0, src[4]&1
		}
		v, err := read.Decode(src)
		if err != nil {
			return
		}
		b, err := write.Append(nil, v)
		if err != nil {
			t.Fatalf("%+v was read and cannot be written: %v", v, err)
		}
		again, err := read.Decode(b)
		if err != nil {
			t.Fatalf("%+v was written and cannot be read: %v", v, err)
		}
		if b2, err := write.Append(nil, again); err != nil || len(b2) != len(b) {
			t.Fatalf("%+v became %+v, %v", v, again, err)
		}
	})
}
