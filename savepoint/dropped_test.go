package savepoint_test

import (
	"errors"
	"log"
	"strings"
	"testing"

	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
)

func declareValue[T any](r *state.Registry) state.Value[T] { return state.ValueIn[T](r, "v") }

func TestEditWarnsAboutADroppedField(t *testing.T) {
	type (
		whole struct{ Count, Sum int64 }
		part  struct{ Count int64 }
	)
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	dir, w := t.TempDir(), savepoint.New("job", 1)
	filled := savepoint.Bootstrap(w, "op", declareValue[whole], func(keys *savepoint.Keys[string], v state.Value[whole]) error {
		keys.Select("a")
		return v.Set(whole{1, 92})
	})
	written := w.Write(t.Context(), dir)
	s, err := savepoint.Open(t.Context(), dir)
	if err := errors.Join(filled, written, err); err != nil {
		t.Fatal(err)
	}
	w = savepoint.From(s)
	err = savepoint.Edit(w, "op", declareValue[part], func(string, state.Value[part]) error { return nil }, "b")
	if err := errors.Join(err, w.Write(t.Context(), t.TempDir())); err != nil || !strings.Contains(logged.String(), "field Sum is dropped") {
		t.Errorf("got %v and the log %q", err, &logged)
	}
}
