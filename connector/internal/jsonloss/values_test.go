package jsonloss

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestContentOfInterfaces(t *testing.T) {
	type event struct {
		time.Time
		Note string
	}
	type record struct{ Data any }
	var checker Checker
	for _, c := range []struct {
		content any
		want    string
	}{
		{nil, ""},
		{map[string]any{"a": 1, "b": []any{"x", nil, time.Time{}, record{2.5}, (*record)(nil), struct{}{}}}, ""},
		{errors.New("boom"), "written as {}"},
		{[]any{map[string]any{"err": errors.New("boom")}}, "written as {}"},
		{event{}, "would lose a part"},
		{record{&event{}}, "would lose a part"},
	} {
		err := checker.Check(reflect.ValueOf(&record{c.content}))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%#v: got %v, want %q", c.content, err, c.want)
		}
	}
}
