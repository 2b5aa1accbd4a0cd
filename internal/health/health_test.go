package health

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// watched is a monitor with its log, in virtual time.
type watched struct {
	*Monitor
	t   *testing.T
	ctx context.Context
	log strings.Builder
}

func watch(t *testing.T) *watched {
	w := &watched{t: t}
	w.Monitor = NewMonitor(slog.New(slog.NewTextHandler(&w.log, nil)))
	w.ctx = WithOperator(NewContext(t.Context(), w.Monitor), "in")
	return w
}

// after lets time pass, checks, and expects one line with all the parts, or no line without parts.
func (w *watched) after(d time.Duration, parts ...string) {
	w.t.Helper()
	<-time.After(d)
	w.Check()
	got := w.log.String()
	w.log.Reset()
	if want := min(len(parts), 1); strings.Count(got, "\n") != want {
		w.t.Fatalf("want %d lines, got %q", want, got)
	}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			w.t.Errorf("%q lacks %q", got, part)
		}
	}
}

func TestRetryWarnsAfterTheGraceAndPeriodically(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		a, b := NewRetry(w.ctx, "fetching"), NewRetry(w.ctx, "fetching")
		a.Failed("broker:9092", errors.New("brief"))
		w.after(RetryGrace - time.Millisecond)
		a.Succeeded()
		w.after(time.Minute)

		a.Failed("broker:9092", errors.New("refused"))
		b.Failed("broker:9092", errors.New("refused"))
		w.after(RetryGrace, "WARN", "operator=in", "operation=fetching", "address=broker:9092", "cause=refused", "failures=2")
		w.after(retryWarnInterval - time.Second)
		w.after(time.Second, "WARN", "for=32s")
		a.Succeeded()
		if p := w.Problems(); len(p) != 1 || p[0].Failures != 1 {
			t.Errorf("one of two subtasks still fails; problems: %+v", p)
		}
		b.Succeeded()
		w.after(time.Second, "INFO", "no longer")
		if got := w.Failures()["in"]; got != 3 {
			t.Errorf("%d failures counted, want 3", got)
		}
	})
}

func TestRetryEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		ctx, cancel := context.WithCancel(w.ctx)
		NewRetry(ctx, "fetching").Failed("", errors.New("refused"))
		cancel()
		w.after(time.Minute)
	})
}

func TestDropsAreLoggedAtOnceAndThenSummarized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		drop := func(record string) {
			d := DropsOf(w.ctx, Skipped)
			d.SetExample(record, "bad")
			d.Add(1)
		}
		drop("r1")
		w.after(0, "records were skipped", "operator=in", "records=1", "first=r1", "cause=bad")
		drop("r2")
		drop("r3")
		w.after(minDropWarnInterval - time.Second)
		w.after(time.Second, "records=2", "total=3", "first=r2")
		drop("r4")
		w.after(minDropWarnInterval) // The interval has doubled.
		w.Flush()
		w.after(0, "records=1", "total=4", "first=r4")
		w.after(time.Hour)
		if late, skipped := w.Total().Sum(LateTotal), w.Total().Sum(SkippedTotal); late != 0 || skipped != 4 {
			t.Errorf("%d late and %d skipped, want 0 and 4", late, skipped)
		}
	})
}

func TestExpectedDropsAreCountedWithoutAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		d := DropsOf(w.ctx, Skipped)
		d.ExpectUnknownType()
		d.Add(1)
		w.after(time.Hour)
		d.ExpectUnknownType()
		d.SetExample("offset 7", "corrupt")
		d.Add(3)
		w.after(0, "records were skipped", "records=2", "cause=corrupt")
		d.ExpectUnknownType()
		d.Add(1)
		w.after(time.Hour)
		if all, unexpected := w.Total().Sum(SkippedTotal), w.Counts()["in"].UnexpectedSkips(); all != 5 || unexpected != 2 {
			t.Errorf("%d records are skipped and %d unexpected, want 5 and 2", all, unexpected)
		}
	})
}

func TestFrequentReasonDoesNotHideARareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		drop := func(reason Reason, record string) {
			d := DropsOf(w.ctx, reason)
			d.SetExample(record, "bad")
			d.Add(1)
		}
		drop(InNoWindow, "r1")
		w.after(0, "records were skipped", "first=r1", "reason=in-no-window")
		drop(InNoWindow, "r2")
		drop(Duplicate, "r3")
		drop(NotANumber, "r4")
		w.after(0, "records were skipped", "records=1", "first=r4", "reason=not-a-number")
	})
}

func TestTableOfReasons(t *testing.T) {
	names := map[string]bool{}
	for r := range Reasons {
		d := r.Describe()
		if d.Name == "" || names[d.Name] || d.Text == "" || strings.Contains(d.Text, ",") || d.Advice == "" {
			t.Errorf("reason %d needs a name of its own, a text without a comma, and advice: %+v", r, d)
		}
		names[d.Name] = true
		// An operator logs the wrong unit itself, and a record that is ahead harms no other.
		if wantsMessage := d.Class != Intended && r != WrongTimeUnit && r != Ahead; wantsMessage != (d.Message != "") {
			t.Errorf("%s has the class %s and the message %q", d.Name, d.Class, d.Message)
		}
	}
}
