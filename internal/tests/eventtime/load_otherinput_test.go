//go:build long

package eventtime

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

func TestEditedFileOfPricesIsReportedAndReadWithTheRemedy(t *testing.T) {
	s := newScheduledSeries(t, "the source is bounded and has finished")
	path := filepath.Join(t.TempDir(), "prices")
	order := func(want []int64, opts ...file.Option) {
		s.put("a", 0, 0, 1)
		s.run(func(j *stream.Job) numbers {
			prices := stream.From(j, "b", file.Source(path, file.JSONLines[int64](), opts...))
			return joinPrices(stream.From(j, "a", s.topic("a")), prices)
		})
		s.want(want)
	}
	expect.NoError(t, os.WriteFile(path, fmt.Appendln(nil, 0), 0o600))
	order([]int64{1})
	expect.NoError(t, os.WriteFile(path, fmt.Appendln(nil, priceKeys), 0o600))
	order([]int64{1, 1})
	order([]int64{1, 1, 2}, file.Watch(time.Second), file.RereadChanged())
	if got := s.log.Load(); got != 1 {
		t.Errorf("got %d warnings, want one from the second run", got)
	}
}

func TestBackfillWithAnotherPathIsRefusedAndReadWithTheRemedy(t *testing.T) {
	s := newScheduledSeries(t, "the paths have changed")
	dir := t.TempDir()
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "march"), bytes.Repeat([]byte("3\n"), 5_000), 0o600))
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "april"), []byte("4\n"), 0o600))
	limit := ratelimit.PerSecond(1e6)
	backfill := func(month string, opts ...runner.Option) *runner.Handle {
		return s.start(t.Context(), func(j *stream.Job) numbers {
			return stream.From(j, "in", ratelimit.Limit(file.Source(filepath.Join(dir, month), file.JSONLines[int64]()), limit))
		}, opts...)
	}
	expect.NoError(t, limit.Set(10))
	march := backfill("march")
	jobtest.Await(t, "the backfill has begun", func() bool { return s.out.Len() > 0 })
	expect.Error(t, march.Stop(t.Context()), "interrupted")
	expect.NoError(t, limit.Set(1e6))
	expect.Error(t, backfill("april").Wait(), "the paths have changed", "--fresh")
	expect.NoError(t, backfill("march").Wait())
	all := slices.Repeat([]int64{3}, 5_000)
	s.want(all)
	expect.NoError(t, backfill("april", runner.WithFresh()).Wait())
	s.want(append(all, 4))
}

func TestSecondsAsMillisecondsAreReportedBySourcesAndAssigners(t *testing.T) {
	strategy := watermark.Monotonous(func(n int64) time.Time { return time.UnixMilli(n) })
	for name, build := range map[string]func(*scheduledSeries, *stream.Job) numbers{
		"source": func(s *scheduledSeries, j *stream.Job) numbers { return stream.From(j, "a", s.topic("a"), strategy) },
		"assigner": func(s *scheduledSeries, j *stream.Job) numbers {
			return stream.AssignEventTime(stream.From(j, "a", s.topic("a")), "time", strategy)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScheduledSeries(t, "seem to be seconds")
			s.put("a", 0, 1_700_000_000, 1_700_000_010)
			s.put("a", 1, 1_700_000_000, 1_700_000_010)
			s.run(func(j *stream.Job) numbers { return build(s, j) })
			if got := s.log.Load(); got != 1 {
				t.Errorf("got %d warnings, want 1", got)
			}
		})
	}
}
