package codec_test

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// The schema that a release has stored depends on the version of the Avro library that the program selected, so the
// step newest-deps runs this test too. The bytes are a number with every version.
func TestNumericFieldTypeOpensAsReleased(t *testing.T) {
	type visit struct{ At codec.UnixMillis }
	fieldType := "long"
	if _, err := avro.SchemaFor[visit](); err == nil { // Version 1.12 accepts a type that only reads text.
		fieldType = "string"
	}
	stored := codec.Format{
		ID: "avro", Version: 1,
		Schema: `{"type":"record","name":"visit","fields":[{"name":"At","type":"` + fieldType + `"}]}`,
	}
	c, err := codec.For[visit]()
	expect.NoError(t, err)
	reader, err := codec.Resolve(c, stored)
	expect.NoError(t, err)
	got, err := reader.Decode(binary.AppendVarint(nil, 2000))
	if err != nil || got.At != 2000 {
		t.Errorf("got %+v, %v; want 2000", got, err)
	}
}
