//go:build long

package starts

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
)

// replica starts a process of the job with --standby.
func (f *minuteJob) replica(opts ...runner.Option) *runner.Handle {
	return f.start(append(slices.Clip(opts), runner.WithStandby())...)
}

// handOver stops the leader, and advances the bubble's clock until a standby has processed its input.
func (f *minuteJob) handOver(leader *runner.Handle) {
	f.t.Helper()
	expect.NoError(f.t, leader.Stop(f.t.Context()))
	backoff.Sleep(f.t.Context(), 10*time.Second)
}

// A rolling update gives the flags to every replica. They apply once, although each replica takes over in turn.
func TestEveryReplicaHasTheFlags(t *testing.T) {
	expect.SkipWithoutLocks(t)
	for name, tc := range map[string]struct {
		flags func(savepoint string) []runner.Option
		again []string
	}{
		"fresh": {
			func(string) []runner.Option { return []runner.Option{runner.WithFresh()} },
			[]string{"00:00=1", "01:00=1"},
		},
		"rebuild": {
			func(string) []runner.Option { return []runner.Option{runner.WithFresh(), startAt(0), publishFrom(60)} },
			[]string{"01:00=1"},
		},
		"rewind": {
			func(path string) []runner.Option {
				return []runner.Option{runner.WithRestore(path), runner.WithRewind()}
			},
			[]string{"01:00=1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMinuteJob(t, hourly(), 10, 70)
				old := f.replica()
				path, err := old.Savepoint(t.Context(), t.TempDir())
				expect.NoError(t, err)
				f.push(130)
				first := f.replica(tc.flags(path)...)
				f.handOver(old)
				second := f.replica(tc.flags(path)...)
				f.push(190)
				f.handOver(first)
				f.push(250)
				expect.NoError(t, second.Stop(t.Context()))
				want := append([]string{"00:00=1", "01:00=1", "02:00=1", "03:00=1"}, tc.again...)
				wantResults(t, f.out.Values(), slices.Sorted(slices.Values(want))...)
			})
		})
	}
}

// A job whose directory is lost continues its output in a new directory.
func TestEveryReplicaHasTheTimes(t *testing.T) {
	expect.SkipWithoutLocks(t)
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10, 70, 130)
		leader, standby := f.replica(startAt(0), publishFrom(60)), f.replica(startAt(0), publishFrom(60))
		f.handOver(leader)
		f.push(190)
		expect.NoError(t, standby.Stop(t.Context()))
		wantResults(t, f.out.Values(), "01:00=1", "02:00=1")
	})
}

func TestReplicaDoesNotRepeatAFinishedJob(t *testing.T) {
	expect.SkipWithoutLocks(t)
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10)
		leader, standby := f.replica(runner.WithFresh()), f.replica(runner.WithFresh())
		f.in.End()
		expect.NoError(t, leader.Wait())
		expect.NoError(t, standby.Wait())
		expect.Error(t, f.replica(runner.WithFresh()).Wait(), "--fresh=2")
		wantResults(t, f.out.Values(), "00:00=1")
		expect.NoError(t, f.replica(runner.WithFreshAgain(2)).Wait())
		wantResults(t, f.out.Values(), "00:00=1", "00:00=1")
	})
}

// The standby reports a flag that would be refused, so a rolling update stalls while the old version runs.
func TestStandbyObjectsToItsFlags(t *testing.T) {
	expect.SkipWithoutLocks(t)
	for want, flags := range map[string][]runner.Option{
		"pass --fresh=2":  {runner.WithFresh()},
		"start earlier, ": {runner.WithFreshAgain(2), startAt(30), publishFrom(30)},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newMinuteJob(t, hourly(), 10, 70)
			f.wantHandover(60, runner.WithFresh())
			leader, standby := f.replica(), f.replica(flags...)
			f.log.want(t, "this standby would fail", want)
			expect.NoError(t, standby.Stop(t.Context()))
			expect.NoError(t, leader.Stop(t.Context()))
		})
	}
}

func TestSecondRebuildIsNotIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMinuteJob(t, hourly(), 10, 70, 130)
		for range 2 {
			f.wantHandover(120, runner.WithFresh(), publishFrom(60))
		}
		expect.Error(t, f.start(runner.WithFresh(), publishFrom(0)).Wait(), "another --start-at or --publish-from", "--fresh=2")
		f.wantHandover(120, runner.WithFreshAgain(2), publishFrom(0))
		wantResults(t, f.out.Values(), "00:00=1", "01:00=1", "01:00=1")
	})
}
