//go:build long

package stored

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

const uncheckedType = "the type cannot be checked"

func restoreNested[T comparable](t *testing.T, path string) (log string) {
	t.Helper()
	r := &saleRun{t: t, restored: true}
	if err := r.finish(local.Options{RestorePath: path}, nestedAggregates[T]()); err != nil || r.seen != 9 {
		t.Fatalf("the job showed the record %d times, want 9; error: %v", r.seen, err)
	}
	return r.log.String()
}

func TestGoldenAccumulatorsWithoutSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/evolution/62153cb", func() string { return stopBetweenSales(t, "", nestedAggregates[original]()) })
	if log := restoreNested[original](t, path); strings.Count(log, uncheckedType) != 9 || strings.Count(log, "level=WARN") < 9 {
		t.Errorf("want a warning for each of 9 accumulators:\n%s", log)
	}
	// The next snapshot has the schema.
	if log := restoreNested[reordered](t, stopBetweenSales(t, path, nestedAggregates[original]())); strings.Contains(log, uncheckedType) {
		t.Errorf("want no warning:\n%s", log)
	}
	for _, onlyRunning := range []bool{false, true} {
		err := (&saleRun{t: t, onlyRunning: onlyRunning}).finish(local.Options{RestorePath: path, AllowNonRestoredState: onlyRunning}, nestedAggregates[added]())
		if err == nil || !strings.Contains(err.Error(), "restore with the old declaration") {
			t.Errorf("got %v, want a refusal of the longer type", err)
		}
	}
}

func TestGoldenAccumulatorsWithSchema(t *testing.T) {
	path := golden.Copy(t, "testdata/evolution/schema1", func() string { return stopBetweenSales(t, "", nestedAggregates[original]()) })
	if log := restoreNested[original](t, path); strings.Contains(log, "note=") {
		t.Errorf("an unchanged type is converted:\n%s", log)
	}
	if log := restoreNested[removed](t, path); strings.Count(log, "Tax") < 9 {
		t.Errorf("want a note on each dropped field:\n%s", log)
	}
}

func inHybridSource[T saleVersion](r *saleRun) {
	discardResults(stream.From(r.job, "op", hybrid.New(newSaleSource[T, T](r))))
}

// requireWarnings restores a snapshot. The job must show the stored record and warn, each a number of times.
func requireWarnings(t *testing.T, path string, declare func(*saleRun), seen, warnings int) {
	t.Helper()
	r := &saleRun{t: t, restored: true}
	err := r.finish(local.Options{RestorePath: path}, declare)
	if err != nil || r.seen != seen || strings.Count(r.log.String(), "cannot be checked") != warnings {
		t.Errorf("the job showed the record %d times, want %d and %d warnings; error: %v\n%s", r.seen, seen, warnings, err, &r.log)
	}
}

func TestGoldenHybridSource(t *testing.T) {
	take := func() string { return stopBetweenSales(t, "", inHybridSource[original]) }
	requireWarnings(t, golden.Copy(t, "testdata/evolution/hybrid-62153cb", take), inHybridSource[original], 2, 1)
	requireWarnings(t, golden.Copy(t, "testdata/evolution/hybrid-schema", take), inHybridSource[reordered], 2, 0)
}

type renamedKind[T any] struct{ agg.Aggregator[T, []byte, T] }

func (renamedKind[T]) Kind() string { return "renamed" }

// withOwnKind shows the stored record only if its values are right.
func withOwnKind[T comparable]() func(*saleRun) {
	return aggregates[T, []byte](renamedKind[T]{agg.ReduceEncoded(keepFirst[T], codecOf[T]())}, func(v T) []T {
		if v != numberedSale[T](1) {
			return nil
		}
		return []T{v}
	})
}

func TestGoldenWrapperWithItsOwnKind(t *testing.T) {
	take := func() string { return stopBetweenSales(t, "", withOwnKind[original]()) }
	requireWarnings(t, golden.Copy(t, "testdata/evolution/wrapper-62153cb", take), withOwnKind[original](), 3, 3)
	path := golden.Copy(t, "testdata/evolution/wrapper-schema1", take)
	requireWarnings(t, path, withOwnKind[original](), 3, 0)
	requireWarnings(t, path, withOwnKind[reordered](), 0, 3)
}

// windowAsJSON stores records as JSON in a window.
func windowAsJSON[T comparable](r *saleRun) {
	discardResults(stream.Apply(keyedSales[T](r), "op", window.Tumbling(time.Hour), func(_ int, _ window.Span, all []T, emit func(int)) error {
		emit(see(r, all...))
		return nil
	}, stream.RecordCodec(codec.JSON[T]())))
}

func TestGoldenMembersAndEventTime(t *testing.T) {
	path := golden.Copy(t, "testdata/evolution/json-members", func() string { return stopBetweenSales(t, "", windowAsJSON[original]) })
	for want, declare := range map[string]func(*saleRun){
		"field Tax is dropped": windowAsJSON[removed],
		`field Tip is new; results are complete from the event time 1970-01-01T01:00:00Z"`: windowAsJSON[added],
	} {
		r := &saleRun{t: t, restored: true}
		if err := r.finish(local.Options{RestorePath: path}, declare); err != nil || r.seen != 1 || !strings.Contains(r.log.String(), want) {
			t.Errorf("the job showed the record %d times, want 1 and %q; error: %v\n%s", r.seen, want, err, &r.log)
		}
	}
}
