package stage

import (
	"testing"
	"time"
)

func TestFlushPolicy(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	type event func(*flushPolicy) flushScope
	step := func(from, to int64, records int) event {
		return func(f *flushPolicy) flushScope {
			return f.afterStep(stepReport{began: at(from), ended: at(to), records: records, limit: 100})
		}
	}
	timers := func(f *flushPolicy) flushScope {
		return f.afterStep(stepReport{began: at(0), ended: at(1), limit: 100, slowTimers: true})
	}
	wait := func(o outcome, now int64) event {
		return func(f *flushPolicy) flushScope { return f.beforeWait(o, at(now)) }
	}
	poll := func(records int) event {
		return func(f *flushPolicy) flushScope { f.polledWide(records, at(0)); return flushNothing }
	}
	for name, c := range map[string]struct {
		events []event
		// want has a letter for each event: "-" for no flush, "c" for the chain and "A" for all.
		want     string
		deadline time.Time
	}{
		"timeout":                   {events: []event{step(0, 4, 1), step(4, 8, 1), step(8, 12, 1), step(12, 16, 1)}, want: "--A-"},
		"slow step":                 {events: []event{step(0, 50, 1)}, want: "A"},
		"a step's worth of records": {events: []event{step(0, 1, 60), step(1, 2, 60), step(2, 3, 60), step(3, 10, 1)}, want: "-c-A"},
		"slow timers":               {events: []event{timers}, want: "c"},
		"idle time does not count":  {events: []event{step(0, 1, 1), wait(noInput, 1), step(500, 501, 1)}, want: "-A-"},
		"back-pressure counts":      {events: []event{step(0, 1, 1), wait(full, 1), step(500, 501, 1)}, want: "--A"},
		"asynchronous calls":        {events: []event{step(0, 1, 1), wait(pending, 1)}, want: "-A"},
		"live input":                {events: []event{poll(lingerRecords - 1), wait(noInput, 1)}, want: "-A"},
		"pause in a backlog":        {events: []event{poll(lingerRecords), wait(noInput, 1)}, want: "--", deadline: at(10)},
		"end of a backlog":          {events: []event{poll(lingerRecords), wait(noInput, 10), step(11, 12, 1), wait(noInput, 12)}, want: "-A-A"},
	} {
		f, got := flushPolicy{timeout: 10 * time.Millisecond}, ""
		for _, e := range c.events {
			scope := e(&f)
			got += string("-cA"[scope])
			if scope != flushNothing {
				f.beginFlush(scope, forced)
				f.endFlush()
			}
		}
		if got != c.want || !f.deadline().Equal(c.deadline) {
			t.Errorf("%s: got %s with the deadline %v, want %s with %v", name, got, f.deadline(), c.want, c.deadline)
		}
	}
}

func TestResultsAreHeldForABoundedTime(t *testing.T) {
	for name, c := range map[string]struct {
		busy bool
		// The task has waited for a consumer before the first flush, and a load brings input until loadsFor.
		waited, loadsFor, want time.Duration
	}{
		"idle":          {},
		"busy":          {busy: true, want: busyHold},
		"short wait":    {waited: time.Millisecond, want: pressureFactor * time.Millisecond},
		"long wait":     {waited: time.Minute, want: maxHold},
		"pause in load": {loadsFor: 50 * time.Millisecond, want: 50*time.Millisecond + busyHold},
		"long load":     {loadsFor: time.Minute, want: maxHold},
	} {
		var f flushPolicy
		cause := whileIdle
		if c.busy {
			cause = whileBusy
		}
		start, held := time.Unix(1e9, 0), time.Duration(0)
		f.waitedForRoom(c.waited, start)
		for ; held < time.Minute; held += time.Millisecond {
			var lastLoad time.Time
			if c.loadsFor > 0 {
				lastLoad = start.Add(min(held, c.loadsFor))
			}
			f.beginFlush(flushAll, cause)
			f.mayHold(start.Add(held), lastLoad)
			f.endFlush()
			if !f.holdsResults() {
				break
			}
		}
		if held != c.want || !f.heldSince.IsZero() {
			t.Errorf("%s: results are held for %v since %v, want %v", name, held, f.heldSince, c.want)
		}
	}
}
