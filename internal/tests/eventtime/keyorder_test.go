//go:build long

package eventtime

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
)

// firstIsSlow lets the later records overtake the record 0 if they go to other subtasks.
func firstIsSlow(n int64) int64 {
	if n == 0 {
		<-time.After(time.Second)
	}
	return n
}

func newestOf(s stream.Stream[int64]) stream.Stream[int64] {
	return stream.Reduce(stream.KeyBy(s, oneKey), "newest", func(_, n int64) int64 { return n })
}

func withOneReader(j *stream.Job, id, dir string) stream.Stream[int64] {
	return stream.FromWith(j, id, watched(dir), []stream.Option{stream.Parallelism(1)})
}

func TestKeyKeepsItsOrderAfterANarrowSource(t *testing.T) {
	for name, others := range map[string][]int{"alone": nil, "beside a wider source": {2}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				want := span(0, 5000)
				dir, empty := f.export(f.TempDir(), want...), f.TempDir()
				f.start(4, func(j *stream.Job) stream.Stream[int64] {
					in := withOneReader(j, "in", dir)
					for _, readers := range others {
						in = stream.Union(in, stream.FromWith(j, "other", watched(empty), []stream.Option{stream.Parallelism(readers)}))
					}
					return newestOf(stream.Map(in, firstIsSlow))
				})
				pass(time.Minute)
				if got := f.out.Values(); !slices.Equal(got, want) {
					f.Errorf("the %d results are not the records in their order", len(got))
				}
			})
		})
	}
}

// The first job has the plan of a release that rebalanced before the calls. Its snapshot has records of four subtasks.
func TestRestoreOfAnOperatorThatTakesTheParallelismOfItsInput(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		dir := f.export(f.TempDir(), span(0, 20)...)
		build := func(takes time.Duration, opts ...stream.Option) pipeline {
			return func(j *stream.Job) stream.Stream[int64] {
				return newestOf(stream.AsyncMap(withOneReader(j, "in", dir), "call", func(ctx context.Context, n int64) (int64, error) {
					select {
					case <-time.After(takes):
						return n, nil
					case <-ctx.Done():
						return 0, ctx.Err()
					}
				}, append(opts, stream.AsyncTimeout(2*time.Hour))...))
			}
		}
		h := f.start(4, build(time.Hour, stream.Parallelism(4)))
		pass(time.Minute)
		f.export(dir, span(20, 40)...)
		pass(time.Minute)
		f.must(h.Stop(f.ctx))
		f.wantCount(0, 0)
		f.start(4, build(time.Second))
		pass(time.Minute)
		if got := slices.Sorted(slices.Values(f.out.Values())); !slices.Equal(got, span(0, 40)) {
			f.Errorf("got %v, want each record once", got)
		}
	})
}
