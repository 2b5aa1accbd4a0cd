package connectortest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/storage"
)

// traceLength is the number of events that a failure lists.
const traceLength = 60

// sinkJob is the part of a job that outlives its attempts: the checkpoint directory, the input, and
// the expected content of the destination.
type sinkJob struct {
	untypedCase
	t        testing.TB
	delivery connector.Delivery

	storage storage.Blobs
	lineage string
	former  []connector.FormerLineage
	// lastAttempt and lastCheckpoint are the highest numbers in use.
	lastAttempt, lastCheckpoint int64
	// latest is the newest completed checkpoint.
	latest sinkSnapshot
	// attempts holds all attempts, oldest first.
	attempts []*sinkAttempt

	// records holds the record with number n at index n-1.
	records []sinkRecord
	// replay holds the numbers of the records that the newest attempt must write again.
	replay []int
	// The records of the checkpoints up to dueUpTo must be visible.
	dueUpTo int64
	// began is the event time of record 0, in milliseconds.
	began int64
	trace []string
}

// sinkSnapshot is a completed checkpoint.
type sinkSnapshot struct {
	id           int64
	committables [][]byte
	// finished is the newest checkpoint, up to this one, at whose barrier Finish was called.
	finished int64
	// proven is true if the committables are known to be committed, so that recovery skips them.
	proven bool
}

type sinkRecord struct {
	attempt int64
	subtask int
	// checkpoint is the record's checkpoint once a completed checkpoint covers the record, or 0.
	checkpoint int64
	// flushed is true if the record must be visible without a commit.
	flushed bool
	// seen is true if Read has returned the record.
	seen bool
}

func newSinkJob(t testing.TB, c untypedCase) *sinkJob {
	return &sinkJob{
		untypedCase: c, t: t, delivery: c.newSink().Delivery(),
		storage: NewStorage(), lineage: newLineage(), began: time.Now().UnixMilli(),
	}
}

func newLineage() string { return strings.ToLower(rand.Text()[:16]) }

func (j *sinkJob) logf(format string, args ...any) {
	j.trace = append(j.trace, fmt.Sprintf(format, args...))
}

func (j *sinkJob) fatalf(format string, args ...any) {
	recent := j.trace[max(0, len(j.trace)-traceLength):]
	j.t.Fatalf("%s\nThe last events were:\n  %s", fmt.Sprintf(format, args...), strings.Join(recent, "\n  "))
}

// fresh begins a new lineage in the same directory, as --fresh does. The engine allows that only if
// the latest checkpoint is proven committed.
func (j *sinkJob) fresh() {
	j.logf("the job begins a new lineage, as with --fresh")
	j.former = append(j.former, connector.FormerLineage{Lineage: j.lineage, LastAttempt: j.lastAttempt})
	j.lineage, j.latest.committables = newLineage(), nil
}

// move continues the job from its savepoint in an empty checkpoint directory.
func (j *sinkJob) move() {
	j.logf("the job moves to a new checkpoint directory")
	j.storage = NewStorage()
	j.lineage = newLineage()
	j.former = nil
	j.lastAttempt = 0
}

// rewindInput makes the newest attempt write the records after the latest checkpoint again. An
// exactly-once sink gets new records instead, as from a job that is not deterministic. A record that
// should have been discarded is then distinguishable from its repetition.
func (j *sinkJob) rewindInput() {
	j.replay = nil
	for i, r := range j.records {
		if r.checkpoint == 0 && j.delivery != connector.ExactlyOnce {
			j.replay = append(j.replay, i+1)
		}
	}
}

// nextRecords returns the numbers and the event times of the next n records of a writer.
func (j *sinkJob) nextRecords(a *sinkAttempt, subtask, n int) (numbers []int, times []int64) {
	for range n {
		number := len(j.records) + 1
		if len(j.replay) > 0 && !a.fenced {
			number, j.replay = j.replay[0], j.replay[1:]
		} else {
			j.records = append(j.records, sinkRecord{})
		}
		r := &j.records[number-1]
		r.attempt, r.subtask = a.number, subtask
		numbers, times = append(numbers, number), append(times, j.began+int64(number))
	}
	return numbers, times
}

// committed notes that the latest checkpoint is committed.
func (j *sinkJob) committed() {
	j.dueUpTo = j.latest.id
	if j.delayed {
		j.dueUpTo = j.latest.finished
	}
}

// check waits until all records that are due are visible, and fails if the destination violates the
// sink's guarantee. It returns how often each record is visible.
func (j *sinkJob) check() []int {
	j.logf("the destination is read")
	ctx, cancel := context.WithTimeout(j.t.Context(), j.timeout)
	defer cancel()
	for pause := backoff.New(2*time.Millisecond, time.Second); ; {
		counts := j.readCounts()
		missing := j.compare(counts)
		if len(missing) == 0 {
			return counts
		}
		if !pause.Wait(ctx) {
			j.fatalf("%s is lost: it is still not visible after %v. The missing records are %v.", j.describe(missing[0]), j.timeout, missing)
		}
		// A request of an earlier attempt may have opened a transaction after the last sweep, and an
		// open transaction may hide later records. The engine also repeats its sweeps.
		if a := j.attempts[len(j.attempts)-1]; len(j.attempts) > 1 && a.recovered {
			events := len(j.trace)
			a.sweep()
			j.trace = j.trace[:events]
		}
	}
}

func (j *sinkJob) readCounts() []int {
	numbers, err := j.read()
	if err != nil {
		j.fatalf("SinkCase.Read failed: %v", err)
	}
	counts := make([]int, len(j.records))
	for _, n := range numbers {
		if n < 1 || n > len(counts) {
			j.fatalf("record %d is visible, but was never written. The destination must be empty at first, and a writer must not retain the slices of Write.", n)
		}
		counts[n-1]++
	}
	return counts
}

// compare fails for each violation that waiting cannot repair. It returns the numbers of the records
// that are due but not visible.
func (j *sinkJob) compare(counts []int) (missing []int) {
	exact := j.delivery == connector.ExactlyOnce
	for i, count := range counts {
		r := &j.records[i]
		switch {
		case count == 0 && r.seen:
			j.fatalf("%s was visible and has disappeared.", j.describe(i+1))
		case exact && count > 0 && r.checkpoint == 0:
			j.fatalf("%s is visible, but no completed checkpoint covers it.", j.describe(i+1))
		case exact && count > 1:
			j.fatalf("%s is duplicated: it is visible %d times.", j.describe(i+1), count)
		case count == 0 && (r.flushed || r.checkpoint != 0 && r.checkpoint <= j.dueUpTo):
			missing = append(missing, i+1)
		}
		r.seen = count > 0
	}
	return missing
}

// checkEnd checks the destination after the job has finished.
func (j *sinkJob) checkEnd() {
	counts := j.check()
	if i := slices.IndexFunc(counts, func(n int) bool { return n > 1 }); i >= 0 && j.idempotent {
		j.fatalf("%s is duplicated: it is visible %d times, although SinkCase.Idempotent is set.", j.describe(i+1), counts[i])
	}
}

func (j *sinkJob) describe(number int) string {
	r := j.records[number-1]
	text := fmt.Sprintf("record %d (attempt %d, writer %d", number, r.attempt, r.subtask)
	if r.checkpoint != 0 {
		text += fmt.Sprintf(", checkpoint %d", r.checkpoint)
	}
	return text + ")"
}

// closeEnded closes the writers and committers of the attempts that have crashed.
func (j *sinkJob) closeEnded() {
	for _, a := range j.attempts {
		if a.ended() {
			a.close()
		}
	}
}

// closeAll releases what a test has left open.
func (j *sinkJob) closeAll() {
	for _, a := range j.attempts {
		a.cancel()
	}
	j.closeEnded()
}
