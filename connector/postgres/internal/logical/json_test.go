package logical

import (
	"encoding/json"
	"reflect"
	"testing"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestJSONColumnLosesNothing(t *testing.T) {
	type settings struct {
		UserID string
		Post   any
	}
	parse := parsers{pgtype.NewMap()}.nullable(reflect.TypeFor[settings](), catalog.Type{OID: pgtype.JSONBOID})
	for text, want := range map[string]settings{
		`{"post": 1766354129907613697}`: {Post: json.Number("1766354129907613697")},
		`{"theme": "dark"}`:             {},
	} {
		var got settings
		if err := parse([]byte(text), unsafe.Pointer(&got)); err != nil || got != want {
			t.Errorf("%s is read as %+v, %v", text, got, err)
		}
	}
	expect.Error(t, parse([]byte(`{"user_id": "ann"}`), unsafe.Pointer(new(settings))), `json:"user_id"`)
}
