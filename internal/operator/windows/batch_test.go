//go:build long

package windows_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// periodic is a trigger that fires every five seconds on the wall clock.
type periodic struct{ window.Trigger }

func (periodic) OnRecord(c *window.TriggerContext) (window.Action, error) {
	c.ProcessingTimer = min(c.ProcessingTimer, c.Now+5000)
	return window.Continue, nil
}

func (periodic) OnProcessingTime(c *window.TriggerContext) (window.Action, error) {
	if c.Now < c.Time {
		return window.Continue, errors.New("the clock has not reached the timer")
	}
	c.ProcessingTimer = c.Now + 5000
	return window.Fire, nil
}

func (periodic) Kind() string { return "periodic" }

func TestProcessingTimersOfATriggerFireOnceInBatchMode(t *testing.T) {
	every, tumbling := periodic{window.EventTimeTrigger()}, []string{"k[0,10)[1 2]", "k[10,20)[3]"}
	for _, c := range []struct {
		w       window.Assigner
		trigger window.Trigger
		want    []string
	}{
		{window.Global(), every, []string{"k[1 2 3]"}},
		{window.Global(), window.EarlyProcessingTime(time.Second), []string{"k[1 2 3]"}},
		{window.Tumbling(10 * ms), every, tumbling},
		{window.Tumbling(10 * ms), window.ProcessingTimeTrigger(), tumbling},
		{window.Tumbling(10 * ms), window.EarlyProcessingTime(time.Second), tumbling},
		{window.Session(5 * ms), window.Purging(every), []string{"k[1,7)[1 2]", "k[15,20)[3]"}},
	} {
		out := collect.New[string]()
		err := jobtest.Job(t, local.Options{RuntimeMode: stream.Batch}, func(j *stream.Job) {
			in := jobtest.Script(j, "in", jobtest.R(rec{Key: "k", ID: 1}, 1), jobtest.R(rec{Key: "k", ID: 2}, 2), jobtest.R(rec{Key: "k", ID: 3}, 15))
			stream.To(windowtest.AggregateFixed(in, "windows", c.w, stream.Trigger(c.trigger)), "out", out)
		}).Run(t.Context())
		if got := out.Values(); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%v by %s: got %q and the error %v, want %q", c.w, c.trigger.Kind(), got, err, c.want)
		}
	}
}
