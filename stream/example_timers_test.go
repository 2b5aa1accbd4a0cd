package stream_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

type Visit struct {
	User, Page string
	At         time.Time
}

func (v Visit) UserName() string { return v.User }
func (v Visit) Time() time.Time  { return v.At }

const gap = 30 * time.Minute

// session counts the visits of a user until half an hour passes without a visit.
type session struct {
	waiting state.Map[int64, []string] // the pages of visits, by their time
	visits  state.Value[int64]
	pages   state.Map[string, bool]
	end     state.Value[int64]
	timers  state.Timers
}

func newSession(r *state.Registry) *session {
	return &session{
		waiting: state.MapIn[int64, []string](r, "waiting"),
		visits:  state.ValueIn[int64](r, "visits"),
		pages:   state.MapIn[string, bool](r, "pages"),
		end:     state.ValueIn[int64](r, "end"),
		timers:  state.EventTimers(r),
	}
}

// Process stores a visit until event time reaches it.
func (s *session) Process(ctx *stream.Ctx[string, string], v Visit) error {
	pages, _, err := s.waiting.Get(ctx.Millis())
	if err != nil {
		return err
	}
	if err := s.waiting.Put(ctx.Millis(), append(pages, v.Page)); err != nil {
		return err
	}
	return s.timers.SetMillis(ctx.Millis())
}

// OnTimer ends an expired session and then counts the visits that are due.
func (s *session) OnTimer(ctx *stream.Ctx[string, string], at time.Time) error {
	now := at.UnixMilli()
	end, open, err := s.end.Lookup()
	if err != nil {
		return err
	}
	if open && end <= now {
		if err := s.finish(ctx); err != nil {
			return err
		}
	}
	pages, due, err := s.waiting.Get(now)
	if err != nil || !due {
		return err
	}
	if err := s.count(pages); err != nil {
		return err
	}
	end = max(end, now+gap.Milliseconds())
	return errors.Join(s.waiting.Remove(now), s.end.Set(end), s.timers.SetMillis(end))
}

// count adds visits to the session of the current user.
func (s *session) count(pages []string) error {
	n, err := s.visits.Get()
	if err != nil {
		return err
	}
	for _, page := range pages {
		if err := s.pages.Put(page, true); err != nil {
			return err
		}
	}
	return s.visits.Set(n + int64(len(pages)))
}

// finish emits the session of the current user and clears it.
func (s *session) finish(ctx *stream.Ctx[string, string]) error {
	n, err := s.visits.Get()
	if err != nil {
		return err
	}
	pages, err := s.pages.Len()
	if err != nil {
		return err
	}
	ctx.Emit(fmt.Sprintf("%s: %d visits, %d pages", ctx.Key(), n, pages))
	return errors.Join(s.visits.Clear(), s.pages.Clear(), s.end.Clear())
}

// This function stores each record in Process and handles it in OnTimer, which runs in event-time order.
func ExampleProcess_eventTimers() {
	at := func(minute int) time.Time { return time.UnixMilli(0).Add(time.Duration(minute) * time.Minute) }
	err := runner.Run(context.Background(), "sessions", func(job *stream.Job) {
		job.Parallelism(1)
		visits := stream.FromSlice(job, "visits", []Visit{
			{"ann", "home", at(0)}, {"ann", "help", at(10)}, {"ann", "home", at(39)}, {"bob", "home", at(40)},
			{"ann", "home", at(640)},
		}, watermark.Monotonous(Visit.Time))
		sessions := stream.Process(stream.KeyBy(visits, Visit.UserName), "session", newSession)
		stream.Print(sessions, "")
	})
	fmt.Println(err)
	// Output:
	// 0> ann: 3 visits, 2 pages
	// 0> bob: 1 visits, 1 pages
	// 0> ann: 1 visits, 1 pages
	// <nil>
}
