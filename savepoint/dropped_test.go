package savepoint_test

import (
	"errors"
	"log"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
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
	defer log.SetOutput(log.Writer()) //nolint:forbidigo // A Writer has no logger of its own.
	log.SetOutput(&logged)            //nolint:forbidigo // A Writer has no logger of its own.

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

func TestEditRefusesARenamedField(t *testing.T) {
	type (
		before struct{ Count, Sum int64 }
		after  struct{ Count, Total int64 }
	)
	dir, w := t.TempDir(), savepoint.New("job", 1)
	filled := savepoint.Bootstrap(w, "op", declareValue[before], func(keys *savepoint.Keys[string], v state.Value[before]) error {
		keys.Select("a")
		return v.Set(before{1, 92})
	})
	written := w.Write(t.Context(), dir)
	s, err := savepoint.Open(t.Context(), dir)
	if err := errors.Join(filled, written, err); err != nil {
		t.Fatal(err)
	}
	edit := func(opts ...state.Option) error {
		w := savepoint.From(s)
		declare := func(r *state.Registry) state.Value[after] { return state.ValueIn[after](r, "v", opts...) }
		err := savepoint.Edit(w, "op", declare, func(string, state.Value[after]) error { return nil })
		return errors.Join(err, w.Write(t.Context(), t.TempDir()))
	}
	if err := edit(); err == nil || !strings.Contains(err.Error(), "alias=Sum") {
		t.Errorf("got %v, want a refusal", err)
	}
	if err := edit(state.Migrate(func(old before) (after, error) { return after{Count: old.Count}, nil })); err != nil {
		t.Error(err)
	}
}

func declareJSON[T any](r *state.Registry) state.Value[T] {
	return state.ValueIn[T](r, "v", state.Codec(codec.JSON[T]()))
}

// editAs writes w, and returns a writer that edits the result with the type T.
func editAs[T any](t *testing.T, w *savepoint.Writer) *savepoint.Writer {
	t.Helper()
	dir := t.TempDir()
	written := w.Write(t.Context(), dir)
	s, err := savepoint.Open(t.Context(), dir)
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	w = savepoint.From(s)
	if err := savepoint.Edit(w, "op", declareJSON[T], func(string, state.Value[T]) error { return nil }); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWriterStoresTheMembersOfJSON(t *testing.T) {
	for _, stored := range []string{"int32", "int64"} {
		w := savepoint.New("job", 1)
		err := savepoint.Bootstrap(w, "op", declareJSON[map[int]int32], func(*savepoint.Keys[string], state.Value[map[int]int32]) error { return nil })
		if stored == "int64" {
			w = editAs[map[int]int64](t, w)
		}
		err = errors.Join(err, editAs[map[int]float32](t, w).Write(t.Context(), t.TempDir()))
		if err == nil || !strings.Contains(err.Error(), stored+" to map int float32") {
			t.Errorf("%s as float32: got %v, want a refusal", stored, err)
		}
	}
}
