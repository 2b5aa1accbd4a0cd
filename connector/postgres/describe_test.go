package postgres

import (
	"reflect"
	"testing"
)

func TestDeadLetterKeepsTheDataBehindPointers(t *testing.T) {
	type details struct{ Note *string }
	for want, field := range map[string]any{`{Note:&"gift"}`: &details{new("gift")}, "text": new("text"), "300": 300} {
		if got := describeField(reflect.ValueOf(field)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
