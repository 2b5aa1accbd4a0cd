//go:build long

package stored

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// These versions of an accumulator each have another stored form.
type (
	withoutPointers struct{ Cents, Rate int64 }
	withString      struct {
		Cents int64
		Unit  string
	}
	withMap struct {
		Unit        string
		Limits      map[string]int64
		Rate, Cents int64
	}
	withTime struct {
		Cents int64
		Since time.Time
		Rates [2]struct{ Rate int64 }
	}
	withNumberKeys struct {
		Cents  int64
		Unit   string
		ByHour map[int]int64
	}
)

// tally adds the cents of the records to an accumulator whose other fields keep their values from Init.
type tally[Acc any] struct {
	fresh Acc
	add   func(acc *Acc, cents int64) (sum int64)
}

func (t tally[Acc]) Init(acc *Acc)                  { *acc = t.fresh }
func (t tally[Acc]) Add(acc *Acc, v original) error { t.add(acc, v.Cents); return nil }
func (t tally[Acc]) Merge(acc, other *Acc) error    { t.add(acc, t.add(other, 0)); return nil }
func (tally[Acc]) Result(acc *Acc) (string, bool)   { return fmt.Sprintf("%+v", *acc), true }
func (tally[Acc]) Kind() string                     { return "tally" }

// tallyJobs are the jobs of one version: with the aggregator alone, and within agg.Pair and agg.Fields.
type tallyJobs struct{ alone, nested func(*saleRun) }

func jobsOf[Acc any](fresh Acc, add func(*Acc, int64) int64) tallyJobs {
	a := agg.Aggregator[original, Acc, string](tally[Acc]{fresh, add})
	add(&fresh, amounts["Cents"])
	want, _ := a.Result(&fresh)
	check := func(got string) []original {
		if got != want {
			return []original{{Tax: -1}} // The test fails on this record.
		}
		return []original{numberedSale[original](1)}
	}
	type result struct {
		Alone string
		Both  agg.Both[string, int64]
	}
	fields := agg.Fields(
		agg.Into(func(r *result) *string { return &r.Alone }, a),
		agg.Into(func(r *result) *agg.Both[string, int64] { return &r.Both }, agg.Pair(a, agg.Count[original]())))
	return tallyJobs{aggregates(a, check), aggregates(fields, func(r result) []original { return append(check(r.Alone), check(r.Both.First)...) })}
}

func tallyVersions() map[string]tallyJobs {
	since := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	return map[string]tallyJobs{
		"no pointers": jobsOf(withoutPointers{Rate: 7}, func(a *withoutPointers, n int64) int64 { a.Cents += n; return a.Cents }),
		"string":      jobsOf(withString{Unit: "EUR"}, func(a *withString, n int64) int64 { a.Cents += n; return a.Cents }),
		"map":         jobsOf(withMap{Unit: "EUR", Rate: 7, Limits: map[string]int64{"day": 9}}, func(a *withMap, n int64) int64 { a.Cents += n; return a.Cents }),
		"time":        jobsOf(withTime{Since: since, Rates: [2]struct{ Rate int64 }{{1}, {2}}}, func(a *withTime, n int64) int64 { a.Cents += n; return a.Cents }),
		"number keys": jobsOf(withNumberKeys{Unit: "EUR", ByHour: map[int]int64{8: 3}}, func(a *withNumberKeys, n int64) int64 { a.Cents += n; return a.Cents }),
	}
}

func TestChangedAccumulatorGetsNewFieldsFromInit(t *testing.T) {
	versions := tallyVersions()
	for from, old := range versions {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			alone, nested := stopBetweenSales(t, "", old.alone), stopBetweenSales(t, "", old.nested)
			for to, changed := range versions {
				t.Run(to, func(t *testing.T) {
					requireWarnings(t, alone, changed.alone, 3, 0)
					requireWarnings(t, nested, changed.nested, 6, 0)
				})
			}
		})
	}
}

func TestGoldenEncodedAccumulators(t *testing.T) {
	versions := tallyVersions()
	alone := golden.Copy(t, "testdata/evolution/encoded1", func() string { return stopBetweenSales(t, "", versions["map"].alone) })
	nested := golden.Copy(t, "testdata/evolution/encoded-parts1", func() string { return stopBetweenSales(t, "", versions["map"].nested) })
	for _, name := range []string{"map", "no pointers"} {
		requireWarnings(t, alone, versions[name].alone, 3, 0)
		requireWarnings(t, nested, versions[name].nested, 6, 0)
	}
}

func TestMigrationBetweenBytesAndAnEncodedAccumulator(t *testing.T) {
	inBytes := tally[[]byte]{add: func(acc *[]byte, n int64) int64 {
		sum, _ := binary.Varint(*acc)
		*acc = binary.AppendVarint(nil, sum+n)
		return sum + n
	}}
	encoded := tally[withString]{add: func(a *withString, n int64) int64 { a.Cents += n; return a.Cents }}
	var got string
	keep := func(_ int, _ window.Span, result string) int { got = result; return 0 }
	asBytes := func(opts ...stream.Option) func(*saleRun) {
		return func(r *saleRun) {
			discardResults(stream.Aggregate(keyedSales[original](r), "op", window.Tumbling(time.Hour), inBytes, keep, opts...))
		}
	}
	asStruct := func(opts ...stream.Option) func(*saleRun) {
		return func(r *saleRun) {
			discardResults(stream.Aggregate(keyedSales[original](r), "op", window.Tumbling(time.Hour), encoded, keep, opts...))
		}
	}
	toStruct := stream.MigrateAccumulator(func(old []byte) (withString, error) { return withString{inBytes.add(&old, 0), "EUR"}, nil })
	toBytes := stream.MigrateAccumulator(func(old withString) ([]byte, error) { return binary.AppendVarint(nil, old.Cents), nil })
	for want, c := range map[string]struct{ old, unmigrated, migrated func(*saleRun) }{
		"{Cents:5000 Unit:EUR}":                    {asBytes(), asStruct(), asStruct(toStruct)},
		fmt.Sprint(binary.AppendVarint(nil, 5000)): {asStruct(), asBytes(), asBytes(toBytes)},
	} {
		restore := local.Options{RestorePath: stopBetweenSales(t, "", c.old)}
		if err := (&saleRun{t: t}).finish(restore, c.unmigrated); err == nil || !strings.Contains(err.Error(), "MigrateAccumulator") {
			t.Errorf("got %v, want a refusal that names the migration", err)
		}
		if err := (&saleRun{t: t}).finish(restore, c.migrated); err != nil || got != want {
			t.Errorf("got %s and the error %v, want %s", got, err, want)
		}
	}
}
