//go:build long

package evolution

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

const unchecked = "the type cannot be checked"

func restoreNested[T comparable](t *testing.T, path string) (log string) {
	t.Helper()
	r := &run{t: t, restored: true}
	if err := r.finish(local.Options{RestorePath: path}, nested[T]()); err != nil || r.seen != 9 {
		t.Fatalf("the job showed the record %d times, want 9; error: %v", r.seen, err)
	}
	return r.log.String()
}

func TestGoldenAccumulatorsWithoutSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/62153cb", func() string { return stop(t, "", nested[original]()) })
	if log := restoreNested[original](t, path); strings.Count(log, unchecked) != 9 || strings.Count(log, "level=WARN") < 9 {
		t.Errorf("want a warning for each of 9 accumulators:\n%s", log)
	}
	// The next snapshot has the schema.
	if log := restoreNested[reordered](t, stop(t, path, nested[original]())); strings.Contains(log, unchecked) {
		t.Errorf("want no warning:\n%s", log)
	}
	for _, onlyRunning := range []bool{false, true} {
		err := (&run{t: t, onlyRunning: onlyRunning}).finish(local.Options{RestorePath: path, AllowNonRestoredState: onlyRunning}, nested[added]())
		if err == nil || !strings.Contains(err.Error(), "restore with the old declaration") {
			t.Errorf("got %v, want a refusal of the longer type", err)
		}
	}
}

func TestGoldenAccumulatorsWithSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/schema1", func() string { return stop(t, "", nested[original]()) })
	if log := restoreNested[original](t, path); strings.Contains(log, "note=") {
		t.Errorf("an unchanged type is converted:\n%s", log)
	}
	if log := restoreNested[removed](t, path); strings.Count(log, "Tax") < 9 {
		t.Errorf("want a note on each dropped field:\n%s", log)
	}
}

func chained[T record](r *run) { discard(stream.From(r.job, "op", hybrid.New(newSource[T, T](r)))) }

// requireWarnings restores a snapshot. The job must show the stored record and warn, each a number of times.
func requireWarnings(t *testing.T, path string, declare func(*run), seen, warnings int) {
	t.Helper()
	r := &run{t: t, restored: true}
	err := r.finish(local.Options{RestorePath: path}, declare)
	if err != nil || r.seen != seen || strings.Count(r.log.String(), "cannot be checked") != warnings {
		t.Errorf("the job showed the record %d times, want %d and %d warnings; error: %v\n%s", r.seen, seen, warnings, err, &r.log)
	}
}

func TestGoldenHybridSource(t *testing.T) {
	take := func() string { return stop(t, "", chained[original]) }
	requireWarnings(t, golden.Copy(t, "testdata/golden/hybrid-62153cb", take), chained[original], 2, 1)
	requireWarnings(t, golden.Copy(t, "testdata/golden/hybrid-schema", take), chained[reordered], 2, 0)
}

type renamed[T any] struct{ agg.Aggregator[T, []byte, T] }

func (renamed[T]) Kind() string { return "renamed" }

// ownKind shows the stored record only if its values are right.
func ownKind[T comparable]() func(*run) {
	return aggregates[T, []byte](renamed[T]{agg.ReduceEncoded(first[T], codecOf[T]())}, func(v T) []T {
		if v != sale[T](1) {
			return nil
		}
		return []T{v}
	})
}

func TestGoldenWrapperWithItsOwnKind(t *testing.T) {
	take := func() string { return stop(t, "", ownKind[original]()) }
	requireWarnings(t, golden.Copy(t, "testdata/golden/wrapper-62153cb", take), ownKind[original](), 3, 3)
	path := golden.Copy(t, "testdata/golden/wrapper-schema1", take)
	requireWarnings(t, path, ownKind[original](), 3, 0)
	requireWarnings(t, path, ownKind[reordered](), 0, 3)
}

// asJSON stores records as JSON in a window.
func asJSON[T comparable](r *run) {
	discard(stream.Apply(keyed[T](r), "op", window.Tumbling(time.Hour), func(_ int, _ window.Span, all []T, emit func(int)) error {
		emit(see(r, all...))
		return nil
	}, stream.RecordCodec(codec.JSON[T]())))
}

func TestGoldenMembersAndEventTime(t *testing.T) {
	path := golden.Copy(t, "testdata/golden/json-members", func() string { return stop(t, "", asJSON[original]) })
	for want, declare := range map[string]func(*run){
		"field Tax is dropped": asJSON[removed],
		`field Tip is new; results are complete from the event time 1970-01-01T01:00:00Z"`: asJSON[added],
	} {
		r := &run{t: t, restored: true}
		if err := r.finish(local.Options{RestorePath: path}, declare); err != nil || r.seen != 1 || !strings.Contains(r.log.String(), want) {
			t.Errorf("the job showed the record %d times, want 1 and %q; error: %v\n%s", r.seen, want, err, &r.log)
		}
	}
}
