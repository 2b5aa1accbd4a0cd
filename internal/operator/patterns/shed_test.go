//go:build long

package patterns_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var shedTag = stream.NewTag[match]("shed")

func TestShedTo(t *testing.T) {
	for _, c := range []struct {
		pattern pattern.Pattern[event]
		limit   int
		input   string
		want    []string
	}{
		{aThenB, 2, "axaa", []string{"a1 @4", "a3 @4", "a4 @4"}},
		{heldMatch, 2, "aaba", []string{"a1 @4", "a2 b3 @4", "a4 @4"}},
		{guessed, 666, strings.Repeat("a", 100), []string{run(1, 100) + " @100"}},
		{guessed.SkipPastLast(), 99, strings.Repeat("a", 100), []string{run(1, 100) + " @100"}},
	} {
		h := &patterntest.Harness{T: t, Harness: streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
			return patterntest.Matched(in, c.pattern, stream.MaxPartialMatches(c.limit), stream.ShedTo(shedTag))
		})}
		shed := streamtest.Side(h.Harness, shedTag)
		h.PushKinds(1, c.input+"b")
		h.Watermark(at(1000))
		var got []string
		for _, r := range shed.TakeRecords() {
			got = append(got, patterntest.WithTime(patterntest.Text(r.Value), r.Time))
		}
		equal(t, c.pattern.String(), got, c.want...)
		h.Expect()
		h.ExpectNoState()
	}
}

func TestMatchingContinuesAfterShedding(t *testing.T) {
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return patterntest.Matched(in, aThenB, stream.MaxPartialMatches(1), stream.ShedTo(shedTag))
	})
	h.PushAt(at(1), event{Key: 8, ID: 1})
	h.PushAt(at(2), event{ID: 2}, event{ID: 3}, event{ID: 4}, event{ID: 5, Kind: 1})
	h.Watermark(at(2))
	h.PushAt(at(3), event{Key: 8, ID: 6, Kind: 1})
	h.End()
	h.Expect("a4 b5", "a1 b6")
	if n := h.Counter("matchesShed"); n != 2 {
		t.Errorf("matchesShed is %d, want 2", n)
	}
}

func TestSheddingIsCountedAndLogged(t *testing.T) {
	var log bytes.Buffer
	j := jobtest.Run(t, local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(j *stream.Job) {
		in := jobtest.Script(j, "in", jobtest.R(event{Key: 7}, 1), jobtest.R(event{Key: 7}, 2))
		stream.To(patterntest.Matched(in, aThenB, stream.MaxPartialMatches(1), stream.ShedTo(shedTag)), "out", connector.Discard[string]())
	})
	if n := j.Status().RecordsSkipped; n != 2 {
		t.Errorf("%d records are skipped, want 2", n)
	}
	for _, want := range []string{"records were skipped", "key 7", "2 partial matches", "were shed"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}
