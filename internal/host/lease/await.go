package lease

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// suspectAfter is how long a standby sees no renewal before it tests the storage in every round.
	suspectAfter = 2 * renewEvery
	// maxGap is the longest request or pause in which a standby cannot have missed an outage of the storage.
	maxGap = 4 * time.Second
	// slowGap is the most that one round counts towards the expiry. What has delayed the round may have
	// delayed the holder too, which then needs time to try again.
	slowGap = 2 * pollEvery
	// inspectEvery is how often a standby looks for new snapshots of a process without a lease.
	inspectEvery = 15 * time.Second
)

// Turn decides when a standby takes a lease that is free.
type Turn interface {
	// Free is called in each round that finds the lease free. It returns how much longer to leave it to others.
	Free() time.Duration
	// Held is called in each round that finds the job in use.
	Held()
}

// Await blocks until this process holds the lease, and takes it from no process that shows signs of
// life. If it has to wait, it calls waiting once with the host and pid of the other process, after it
// has successfully read and written the storage.
//
// If the ledger shows that a process without a lease runs the job, Await waits until that process
// has recorded its end, or has added no snapshot and no ledger record for the duration silence. If
// silence is 0, only the end counts.
//
// Await returns the cause of ctx if ctx ends, and an error if the storage is unusable
// (storage.ErrFatal) or the lease has a newer version. Other failures are retried and reported to the
// health monitor of ctx.
func (l *Lease) Await(ctx context.Context, silence time.Duration, turn Turn, waiting func(holder string)) error {
	s := &standby{Lease: l, silence: silence, turn: turn, direct: l.blobs, stepped: time.Now()}
	l.blobs = limited{Blobs: s.direct, limit: requestLimit, ended: s.endStep}
	defer func() { l.blobs = s.direct }()
	s.ledger = newLedgerTail(l.blobs, l.job)
	retry := health.NewRetry(ctx, "watching the job's lease")
	defer retry.Succeeded()
	for announced := false; ; {
		err := s.round(ctx)
		switch {
		case l.term != 0:
			l.claimBefore = s.ledger.claim.Attempt
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, storage.ErrFatal) || errors.Is(err, errNewer):
			return fmt.Errorf("wait for the lease %s in %s: %w", l.dir, l.blobs, err)
		case err != nil:
			s.reliable, s.slowest = time.Time{}, 0
			retry.Failed(l.blobs.String(), err)
		default:
			if !s.slow { // Otherwise a slow storage would end the problem in every other round.
				retry.Succeeded()
			}
			if holder := s.holder(); !announced && holder != "" {
				announced = true
				waiting(holder)
			}
		}
		if !backoff.Sleep(ctx, s.pause()) {
			return context.Cause(ctx)
		}
		s.endStep()
	}
}

// standby is the state of Await.
type standby struct {
	*Lease
	silence time.Duration
	turn    Turn
	ledger  *ledgerTail
	// direct is the storage without deadlines and without calls of endStep.
	direct storage.Blobs

	// stepped is when the last step ended, and slowest is the longest step since the time polled. A
	// step is a request, or the pause between two rounds.
	stepped time.Time
	slowest time.Duration
	// slow is true if the last round had a step of more than maxGap.
	slow bool

	// reliable is the time since which every round has succeeded without a gap. It is zero after a
	// failure. A holder cannot be expected to have written anything before that time.
	reliable time.Time
	// polled and inspected are the times of the last round and of the last inspection.
	polled, inspected time.Time
	// trials counts the deleted trial files. Each file has its own name, because a write and a
	// deletion of one name in every round would exceed the limit of storage.RewritePause.
	trials int64

	// highest is the highest known term, or 0, and current is its record, which is zero if unreadable.
	highest int64
	current record
	// renewal is the last renewal that was read, and renewed is when it or the term was first read.
	renewal []byte
	renewed time.Time
	// sawLife is true once a holder has renewed the lease between two rounds.
	sawLife bool
	// yielding is how much longer the last round has left a free lease to others, or 0.
	yielding time.Duration

	// unleased is true while the standby waits for a process that has no lease.
	unleased bool
	// progress is the last ledger record and snapshot of that process, first seen at progressed.
	progress   [2]int64
	progressed time.Time
}

// pause returns the time until the next round.
func (s *standby) pause() time.Duration {
	if s.yielding > 0 {
		return min(s.yielding, pollEvery)
	}
	return pollEvery
}

func (s *standby) endStep() {
	s.slowest, s.stepped = max(s.slowest, time.Since(s.stepped)), time.Now()
}

// holder names the process that the standby waits for. It is "" if the standby has lost the race for
// a term and has not read the winner's record yet.
func (s *standby) holder() string {
	switch {
	case s.unleased:
		return describeProcess(s.ledger.claim.Host, s.ledger.claim.PID)
	case s.highest == 0 || s.current.Released:
		return ""
	}
	return s.current.String()
}

// quietFor reports whether the storage has been reliable for the duration d since the time last.
func (s *standby) quietFor(d time.Duration, last time.Time) bool {
	return s.polled.Sub(last) >= d && s.polled.Sub(s.reliable) >= d
}

// expired reports whether the holder has stopped renewing. A holder that has recorded its end needs
// no protection from an outage, so its lease expires even if the storage is too slow for a release.
func (s *standby) expired() bool {
	if s.ledger.stopped && s.ledger.claim.Process == s.current.Process {
		return s.polled.Sub(s.renewed) >= expiry
	}
	return s.quietFor(expiry, s.renewed)
}

// round reads the lease once, and takes it if it is free.
func (s *standby) round(ctx context.Context) error {
	inspect, err := s.needsInspection(ctx)
	s.yielding = 0
	term := s.highest
	if err == nil && inspect {
		err = s.inspect(ctx)
	}
	if err == nil {
		err = s.readRenewal(ctx, s.highest == term)
	}
	if err != nil {
		return err
	}
	if s.current.Process == s.self.Process && !s.current.Released {
		return s.confirm(ctx, s.highest) // The response to an earlier take was lost.
	}
	gap, slowest := time.Since(s.polled), s.slowest
	s.polled = time.Now()
	s.slowest = 0
	s.slow = slowest > maxGap
	switch {
	case s.reliable.IsZero():
		s.reliable = s.polled
	case s.slow:
		return fmt.Errorf("a request or a pause took %v, and a standby allows %v: the storage is slow, or this process was paused", slowest.Round(time.Millisecond), maxGap)
	case gap > slowGap && !s.renewed.After(s.polled.Add(-gap)):
		s.renewed = s.renewed.Add(gap - slowGap)
	}
	if s.highest != 0 && !s.current.Released && !s.expired() {
		s.unleased = false
		s.turn.Held()
		return nil
	}
	if !inspect {
		return nil
	}
	if wait, err := s.awaitsUnleased(ctx); wait || err != nil {
		s.turn.Held()
		return err
	}
	// If the holder was dead before this process began, any other standby is ahead of it anyway. A process that a
	// supervisor restarts after a crash thus waits only for the expiry.
	if s.sawLife || s.current.Released {
		s.yielding = s.turn.Free()
	}
	if s.yielding > 0 {
		return nil
	}
	return s.take(ctx, s.highest+1, s.current, s.ledger)
}

// needsInspection reports whether the lease may be free or may have another holder.
func (s *standby) needsInspection(ctx context.Context) (bool, error) {
	switch {
	case s.reliable.IsZero(), s.yielding > 0:
		return true, nil
	case s.unleased:
		last := s.ledger.last
		if err := s.ledger.advance(ctx); err != nil || s.ledger.last != last || time.Since(s.inspected) >= inspectEvery {
			return true, err
		}
	case time.Since(s.renewed) >= suspectAfter:
		return true, nil
	}
	_, found, err := s.get(ctx, s.highest+1, termFile)
	return found, err
}

// inspect tests that the storage accepts writes, and reads the ledger and the highest term. The
// ledger comes first: a holder creates its term before its claim, so its claim never seems unleased.
func (s *standby) inspect(ctx context.Context) error {
	trial := fmt.Sprintf("%s%s-%d", trialFile, s.self.Process, s.trials)
	if err := s.put(ctx, s.highest, trial, s.self); err != nil {
		return err
	}
	if err := s.blobs.Delete(ctx, s.name(s.highest, trial)); err != nil {
		return err
	}
	s.trials++
	if err := s.ledger.advance(ctx); err != nil {
		return err
	}
	highest, _, err := s.list(ctx)
	if err == nil && highest != s.highest {
		err = s.watch(ctx, highest)
	}
	s.inspected = time.Now()
	return err
}

// watch makes term the highest known term, and asks its holder for renewals.
func (s *standby) watch(ctx context.Context, term int64) error {
	data, found, err := s.get(ctx, term, termFile)
	if err != nil {
		return err
	}
	var current record
	if found {
		if current, err = s.parse(term, termFile, data); err != nil {
			return err
		}
	}
	if found && !current.Released && current.Process != s.self.Process {
		if _, err := s.create(ctx, term, watchedFile, s.self); err != nil {
			return err
		}
	}
	s.highest = term
	s.current = current
	s.renewal = nil
	s.renewed = time.Now()
	return nil
}

// readRenewal notes whether the renewal has changed. Any change is a sign of life, even if the file
// is corrupt. again is true if the previous round has watched the same term.
func (s *standby) readRenewal(ctx context.Context, again bool) error {
	if s.highest == 0 || s.current.Released {
		return nil
	}
	data, found, err := s.get(ctx, s.highest, renewalFile)
	if !found || bytes.Equal(data, s.renewal) {
		return err
	}
	s.renewal, s.renewed = data, time.Now()
	s.sawLife = s.sawLife || again
	if s.current.Process == "" { // The term's file is corrupt, and the renewal repeats its content.
		s.current, err = s.parse(s.highest, renewalFile, data)
	}
	return err
}

// parse parses a file. For a corrupt file it logs a warning and returns the zero record.
func (s *standby) parse(term int64, suffix string, data []byte) (record, error) {
	r, err := parseRecord(data)
	if errors.Is(err, errNewer) {
		return r, fmt.Errorf("%s was %w: upgrade this program, or stop the other processes of the job and start it once without --standby", s.name(term, suffix), err)
	}
	if err != nil {
		s.log.Warn("a file of the lease is corrupt; the standby keeps watching for renewals", "file", s.name(term, suffix), "error", err)
	}
	return r, nil
}

// awaitsUnleased reports whether a process that has no lease may be running the job.
func (s *standby) awaitsUnleased(ctx context.Context) (bool, error) {
	claim := s.ledger.claim
	if claim.Attempt == 0 || s.ledger.stopped || slices.Contains(s.current.holders(), claim.Process) {
		s.unleased = false
		return false, nil
	}
	// The listing of a large job is slow on a healthy storage too, so it is not a step.
	dirs, err := snapshot.Dirs(ctx, limited{Blobs: s.direct, limit: requestLimit}, s.job)
	s.stepped = time.Now()
	if err != nil {
		return true, err
	}
	progress := [2]int64{int64(s.ledger.last)}
	if len(dirs) > 0 {
		progress[1] = dirs[len(dirs)-1].ID
	}
	if progress != s.progress {
		s.progress, s.progressed = progress, time.Now()
	}
	if !s.unleased {
		s.unleased = true
		until := "it stops"
		if s.silence > 0 {
			until += fmt.Sprintf(" or takes no checkpoint for %v", s.silence)
		}
		s.log.Warn("the job was last started by a process without a lease, such as an earlier version of Weir or Flink; "+
			"if that process is gone, start the job once without --standby", "holder", s.holder(), "waiting_until", until)
	}
	return s.silence == 0 || !s.quietFor(s.silence, s.progressed), nil
}
