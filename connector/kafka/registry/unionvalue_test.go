package registry

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// checkConsumed writes a value to a column of a union type, and reads it as a consumer with the same schema does.
func checkConsumed[T any](t *testing.T, union string, value T, want any) {
	t.Helper()
	type row struct{ V T }
	schema := `{"type":"record","name":"row","fields":[{"name":"V","type":` + union + `}]}`
	c, log := withLog(t, newAvro[row](t, newServer(t).client(), Subject("s"), Schema(schema)))
	message, err := c.Append(nil, row{value})
	expect.NoError(t, err)
	var got map[string]any
	_, err = avro.MustParse(schema).Decode(message[headerSize:], &got)
	expect.NoError(t, err)
	if !reflect.DeepEqual(got["V"], want) || log.Len() > 0 {
		t.Errorf("a consumer reads %#v, want %#v; the log is %q", got["V"], want, log)
	}
}

func TestUnionBranchKeepsTheValue(t *testing.T) {
	const (
		textOrMap = `["null","string",{"type":"map","values":"string"}]`
		dayOrTime = `[{"type":"int","logicalType":"date"},{"type":"long","logicalType":"timestamp-millis"}]`
		// The records make this package choose the branch, instead of the library.
		withRecords = `["string",{"type":"record","name":"a","fields":[{"name":"n","type":"int"}]},{"type":"map","values":"string"}]`
	)
	at := time.Date(2027, 1, 8, 12, 30, 0, 0, time.UTC)
	checkConsumed(t, textOrMap, map[string]string{"a": "x"}, map[string]any{"a": "x"})
	checkConsumed(t, textOrMap, map[string]string{"string": "x"}, map[string]any{"string": "x"})
	checkConsumed(t, withRecords, map[string]string{"string": "x"}, map[string]any{"string": "x"})
	checkConsumed(t, dayOrTime, at, at)
}

func TestInferredSchemaHasNoStringForANumber(t *testing.T) {
	type partlyTagged struct {
		At   codec.UnixMillis `avro:",timestamp-millis"`
		Seen codec.UnixMillis
	}
	_, err := Avro[partlyTagged](newServer(t).client(), Subject("s"))
	expect.Error(t, err, "remove the tag")
}
