package checkpoint_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

func TestDefaults(t *testing.T) {
	var o checkpoint.Options
	o.EnsureDefaults()
	want := checkpoint.Options{Mode: checkpoint.ExactlyOnce, Timeout: 10 * time.Minute, MaxConcurrent: 1, Retained: 3, Retention: checkpoint.RetainAlways,
		EraseWithin: 7 * 24 * time.Hour}
	if o != want {
		t.Errorf("got %+v, want %+v", o, want)
	}
	if err := o.Validate(); err != nil {
		t.Error(err)
	}
	if o.Enabled() {
		t.Error("enabled without a directory")
	}
}

func TestIntervalRaisedToMinPause(t *testing.T) {
	o := checkpoint.Options{Interval: time.Second, MinPause: 3 * time.Second, Dir: checkpoint.Memory}
	o.EnsureDefaults()
	if o.Interval != 3*time.Second {
		t.Errorf("interval %v, want 3s", o.Interval)
	}
	off := checkpoint.Options{MinPause: 3 * time.Second}
	off.EnsureDefaults()
	if off.Interval != 0 {
		t.Errorf("interval %v: a pause alone must not turn checkpoints on", off.Interval)
	}
}

func TestValidateReportsAll(t *testing.T) {
	o := checkpoint.Options{
		Interval: time.Second, Mode: "sometimes", Timeout: -1, MinPause: time.Second, MaxConcurrent: 2,
		TolerableFailures: -2, Retained: -1, Retention: "maybe", EraseWithin: time.Millisecond,
	}
	o.EnsureDefaults()
	err := o.Validate()
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{
		`add Dir: "/path/to/checkpoints"`, `Mode is "sometimes"`, "Timeout is -1ns", "MinPause 1s and MaxConcurrent 2",
		"TolerableFailures is -2", "Retained is -1", `Retention is "maybe"`, "EraseWithin is 1ms",
	} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is missing in:\n%v", part, err)
		}
	}
}

func TestRestartDefaults(t *testing.T) {
	if got := checkpoint.DefaultRestart(nil, false); got != (checkpoint.None{}) {
		t.Errorf("without checkpoints: %v", got)
	}
	want := checkpoint.ExponentialDelay{Initial: time.Second, Max: time.Minute, Multiplier: 1.5, Jitter: 0.1, ResetAfter: 10 * time.Minute, Attempts: checkpoint.Unlimited}
	if got := checkpoint.DefaultRestart(nil, true); got != want {
		t.Errorf("with checkpoints: %v", got)
	}
	if got := checkpoint.DefaultRestart(checkpoint.FixedDelay{Attempts: 3}, true); got != (checkpoint.FixedDelay{Attempts: 3, Delay: time.Second}) {
		t.Errorf("fixed delay: %v", got)
	}
	if got := checkpoint.DefaultRestart(checkpoint.FailureRate{}, true); got != (checkpoint.FailureRate{Max: 1, Interval: time.Minute, Delay: time.Second}) {
		t.Errorf("failure rate: %v", got)
	}
	if got := checkpoint.DefaultRestart(checkpoint.ExponentialDelay{Jitter: -1}, true).(checkpoint.ExponentialDelay).Jitter; got != 0 {
		t.Errorf("jitter %v, want none", got)
	}
}

func TestRestartValidate(t *testing.T) {
	for _, r := range []checkpoint.Restart{
		checkpoint.FixedDelay{Attempts: -2}, checkpoint.FixedDelay{Delay: -1}, checkpoint.FailureRate{Max: -1}, checkpoint.FailureRate{Interval: -1},
		checkpoint.FailureRate{Delay: -1}, checkpoint.ExponentialDelay{Initial: time.Hour}, checkpoint.ExponentialDelay{Multiplier: 0.5},
		checkpoint.ExponentialDelay{Jitter: 2}, checkpoint.ExponentialDelay{Attempts: -3}, checkpoint.ExponentialDelay{ResetAfter: -1},
	} {
		if checkpoint.DefaultRestart(r, true).Validate() == nil {
			t.Errorf("accepted: %v", r)
		}
	}
	for _, r := range []checkpoint.Restart{checkpoint.None{}, checkpoint.FixedDelay{}, checkpoint.FailureRate{}, checkpoint.ExponentialDelay{}} {
		if err := checkpoint.DefaultRestart(r, true).Validate(); err != nil {
			t.Errorf("%v: %v", r, err)
		}
	}
}
