//go:build long

package join_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// forward passes its records on. Build cannot know that it leaves their timestamps unchanged.
type forward struct{}

func (forward) Process(ctx *stream.Ctx[stream.NoKey, rec], v rec) error {
	ctx.Emit(v)
	return nil
}

func TestBuildRefusesOnlyJobsWhoseRecordsAllLackATimestamp(t *testing.T) {
	type recs = stream.Stream[rec]
	one, assigned := []rec{r("a", 1)}, watermark.Monotonous(func(v rec) time.Time { return at(v.At) })
	bare, stamped := datagen.FromSlice(one), datagen.FromSlice(one, datagen.Timestamps(at))
	var j *stream.Job
	plain := func() recs { return stream.From(j, "in", bare) }
	other := func(id string) recs { return stream.From(j, id, bare, assigned) }
	keyed := func(s recs) stream.Keyed[int64, rec] { return stream.KeyBy(s, func(v rec) int64 { return v.Key }) }
	inputs := map[string][]func() recs{
		"refused": {
			plain,
			func() recs { return stream.From(j, "in", bare, watermark.Monotonous[rec](nil)) },
			func() recs { return stream.From(j, "in", ratelimit.Limit(hybrid.Then(hybrid.New(bare), bare), nil)) },
			func() recs {
				return stream.Map(stream.Dedupe(keyed(plain()), "first", time.Hour), func(v rec) rec { return v })
			},
		},
		"warned": {
			// A job works if its files are empty.
			func() recs { return stream.From(j, "in", file.Source("in", file.CSV[rec]())) },
			func() recs { return stream.From(j, "in", file.Source("in", file.LinesOf(codec.JSON[rec]()))) },
			func() recs { return stream.Filter(plain(), func(rec) bool { return false }) },
			func() recs { return stream.Union(other("more"), plain()) },
		},
		"accepted": {
			func() recs { return other("in") },
			func() recs { return stream.From(j, "in", stamped) },
			func() recs {
				return stream.From(j, "in", bare, watermark.Strategy[rec]{}.WithTimestamps(func(v rec, _ int64) int64 { return v.At }))
			},
			func() recs { return stream.FromSlice(j, "in", []rec{}) },
			func() recs { return stream.From(j, "in", hybrid.Then(hybrid.New(stamped), bare)) },
			func() recs { return stream.From(j, "in", struct{ *datagen.Sequence[rec] }{bare}) },
			func() recs {
				return stream.ProcessUnkeyed(plain(), "stamp", func(*state.Registry) forward { return forward{} })
			},
		},
	}
	count := func(w window.Assigner, opts ...stream.Option) func(recs) {
		return func(s recs) {
			stream.Aggregate(keyed(s), "count", w, agg.Count[rec](), func(_ int64, _ window.Span, n int64) int64 { return n }, opts...)
		}
	}
	byDay := func(opts ...filesink.Option) func(recs) {
		return func(s recs) {
			stream.To(s, "files", filesink.New(filesink.Local("out"), filesink.JSONLines[rec](), append(opts, filesink.FolderByTime(time.DateOnly))...))
		}
	}
	verdict := func(input func() recs, consume func(recs)) string {
		j = stream.NewJob("job")
		s := input()
		consume(s)
		stream.Print(s, "out")
		const message = `fails on every record from source "in" (untimed_test.go:`
		switch g, err := j.Build(); {
		case errors.Is(err, window.ErrNoTimestamp) && strings.Contains(err.Error(), message):
			return "refused"
		case err != nil:
			return err.Error()
		case strings.Contains(fmt.Sprint(g.Warnings()), message):
			return "warned"
		}
		return "accepted"
	}
	for name, consume := range map[string]func(recs){
		"window":        count(window.Tumbling(ms)),
		"trigger":       count(window.Global(), stream.Trigger(window.EarlyEventTime(ms))),
		"dedupe":        func(s recs) { stream.Dedupe(keyed(s), "dedupe", ms, stream.DedupeInEventTime()) },
		"interval join": func(s recs) { interval("left", 0, ms)(connect(s, other("second"))) },
		"temporal join": func(s recs) { temporal(false, time.Hour)(connect(other("records"), s)) },
		"file sink":     byDay(),
	} {
		for want, inputs := range inputs {
			for i, input := range inputs {
				if got := verdict(input, consume); got != want {
					t.Errorf("%s with %s input %d: %s", name, want, i, got)
				}
			}
		}
	}
	for name, consume := range map[string]func(recs){
		"count window": count(window.Count(2)),
		"latest join":  func(s recs) { latest(true, time.Hour)(connect(s, s)) },
		"dead letters": byDay(filesink.DeadLetters(filesink.Local("bad"))),
	} {
		if got := verdict(plain, consume); got != "accepted" {
			t.Errorf("%s: %s", name, got)
		}
	}
}
