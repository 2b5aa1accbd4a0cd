package parquet

import (
	"encoding/json"
	"testing"

	goparquet "github.com/parquet-go/parquet-go"
)

func TestJSONColumnLosesNothing(t *testing.T) {
	type settings struct {
		UserID string
		Post   any
	}
	gives(t, one(t, goparquet.JSON(), `{"post":1766354129907613697}`), settings{Post: json.Number("1766354129907613697")})
	gives(t, one(t, goparquet.JSON(), `{"theme":"dark"}`), settings{})
	refuses[settings](t, one(t, goparquet.JSON(), `{"user_id":"ann"}`), "user_id")
}
