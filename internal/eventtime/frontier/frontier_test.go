package frontier

import "testing"

func discovering(subtasks int) *Frontier {
	f := New(subtasks)
	f.Discovers()
	f.EnumeratorStarted()
	return f
}

func wantReleased(t *testing.T, f *Frontier, want int64) {
	t.Helper()
	if got, _, _ := f.Released(0); got != want {
		t.Fatalf("released %d, want %d", got, want)
	}
}

func TestReleasesWhatWasReachedBeforeTheLastDiscovery(t *testing.T) {
	f := discovering(2)
	f.Report(0, Report{Lowest: 10})
	f.Report(1, Report{Lowest: 20})
	round := f.Begin()
	f.Report(0, Report{Lowest: 30})
	wantReleased(t, f, none)
	f.Done(round)
	if wm, limited, idle := f.Released(0); wm != 10 || !limited || idle {
		t.Fatalf("released %d, limited %t, idle %t; want 10, limited by discovery", wm, limited, idle)
	}
	f.Done(f.Begin())
	wantReleased(t, f, 20)
}

func TestSplitOnItsWayToAnIdleSubtaskHoldsEventTime(t *testing.T) {
	f := discovering(2)
	f.Report(0, Report{Lowest: 100})
	f.Report(1, Report{Lowest: none, Idle: true})
	round := f.Begin()
	seq := f.Send(1, true)
	f.Done(round)
	wantReleased(t, f, none)
	f.Report(1, Report{Lowest: none, Seq: seq})
	wantReleased(t, f, none)
	f.Report(1, Report{Lowest: 70, Seq: seq})
	wantReleased(t, f, 70)
}

func TestIdleOnlyWhenEverythingIsReleased(t *testing.T) {
	f := discovering(1)
	f.Report(0, Report{Lowest: 5})
	f.Report(0, Report{Lowest: 3, Idle: true}) // Its last split was behind the one before.
	if _, _, idle := f.Released(0); idle {
		t.Fatal("idle before the last watermark was released")
	}
	f.Done(f.Begin())
	if wm, _, idle := f.Released(0); wm != 5 || !idle {
		t.Fatalf("released %d, idle %t; want 5 and idle", wm, idle)
	}
}

func TestRestartOfASubtaskResetsEventTime(t *testing.T) {
	f := discovering(1)
	f.Report(0, Report{Lowest: 100})
	f.Done(f.Begin())
	stale := f.Begin()
	f.Send(0, true) // The failed subtask never reports it.
	f.Join(0, true, nil)
	f.Report(0, Report{Lowest: 50})
	f.Done(stale)
	wantReleased(t, f, none)
	f.Done(f.Begin())
	wantReleased(t, f, 50)
}

func TestSourceThatDoesNotDiscoverIsNotHeld(t *testing.T) {
	f := New(2)
	f.Report(0, Report{Lowest: 10})
	f.Leave(1)
	wantReleased(t, f, none) // The enumerator may yet declare that it discovers.
	f.EnumeratorStarted()
	wantReleased(t, f, 10)
}

func TestOrderReleasesEventTimeWhileSplitsAreInFlight(t *testing.T) {
	f := discovering(2)
	o := OrderOf(WithOrder(NewContext(t.Context(), f), Order{}))
	assign := func(subtask int, first int64) (seq int64) {
		_ = o.Assign(first, func() error {
			seq = f.Send(subtask, true)
			return nil
		})
		return seq
	}
	o.Hold(10, true)
	f.Report(0, Report{Lowest: 100})
	f.Report(1, Report{Lowest: none, Idle: true})
	wantReleased(t, f, 10)
	seq := assign(1, 10)
	assign(1, 20)
	o.Hold(30, true)
	wantReleased(t, f, 10)
	f.Report(1, Report{Lowest: 25, Seq: seq})
	wantReleased(t, f, 20)
	f.Report(1, Report{Lowest: 50, Seq: seq + 1, Idle: true})
	f.Report(0, Report{Lowest: 100, Idle: true})
	if wm, _, idle := f.Released(0); wm != 30 || idle {
		t.Fatalf("released %d, idle %t; want 30 and not idle", wm, idle)
	}
	o.Hold(40, false) // Beyond the backlog, event time awaits discovery.
	wantReleased(t, f, 30)
	f.Done(f.Begin())
	wantReleased(t, f, 40)
}
