package local

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/frontier"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// mixedSource also has splits that behave like a small file, and like a quiet partition.
type mixedSource struct{ *datagen.Sequence[int] }

// The numbers of the special splits of a mixedSource.
const fileNumber, quietNumber = 1, 2

// smallFile has one record, and is finished in the poll that returns it.
func smallFile(at int64) datagen.Split {
	return datagen.Split{Number: fileNumber, From: at, Next: at, To: at + 1, Step: 1}
}

// quietPartition has no records and no end.
var quietPartition = datagen.Split{Number: quietNumber, Step: 1}

type mixedReader struct {
	connector.Reader[int, datagen.Split]
	files []datagen.Split
}

func (s mixedSource) NewReader(ctx connector.ReaderContext) (connector.Reader[int, datagen.Split], error) {
	r, err := s.Sequence.NewReader(ctx)
	return &mixedReader{Reader: r}, err
}

func (r *mixedReader) AddSplits(splits []datagen.Split) error {
	switch splits[0].Number {
	case fileNumber:
		r.files = append(r.files, splits[0])
	case quietNumber:
	default:
		return r.Reader.AddSplits(splits)
	}
	return nil
}

func (r *mixedReader) Poll(out *connector.Output[int]) (connector.Status, error) {
	if len(r.files) == 0 {
		return r.Reader.Poll(out)
	}
	file := r.files[0]
	r.files = r.files[1:]
	out.SetSplit(file.SplitID())
	out.EmitAt(int(file.Next), file.Next)
	out.FinishSplit(file.SplitID())
	return connector.More, nil
}

// alignedPair is a job with the aligned sources "mixed", which has two subtasks, and "other", which has one.
// The test takes the place of their enumerators.
type alignedPair struct {
	*Stepped
	t            *testing.T
	mixed, other *collect.Sink[int]
}

const pairRecords, pairDrift = 50_000, 1000

// newAlignedPair returns a job whose source "other" is idle.
func newAlignedPair(t *testing.T, interval time.Duration) *alignedPair {
	t.Helper()
	p := &alignedPair{t: t, mixed: collect.New[int](), other: collect.New[int]()}
	aligned := clocked(millis).Align("both", pairDrift*time.Millisecond).AlignInterval(interval)
	options := SteppedOptions{Parallelism: 2, Attempt: 1, Blobs: mem.New(), Rounds: 1000}
	p.Stepped = stepped(t, options, func(j *stream.Job) {
		single := []stream.Option{stream.Parallelism(1)}
		stream.To(stream.From(j, "mixed", mixedSource{numbers(pairRecords)}, aligned), "mixed-out", p.mixed)
		stream.To(stream.FromWith(j, "other", numbers(pairRecords), single, aligned), "other-out", p.other, single...)
	})
	p.send("other", 0, stage.SourceEvent{Splits: [][]byte{}})
	return p
}

func (p *alignedPair) send(source string, subtask int, e stage.SourceEvent) {
	p.t.Helper()
	p.wiring.task(stage.TaskID{Stage: source, Subtask: subtask}).PostEvent(e)
	pass(p.t, p.Stepped)
}

func (p *alignedPair) assign(source string, subtask int, part datagen.Split) {
	p.t.Helper()
	encoded, err := numbers(0).SplitCodec().Append(nil, part)
	expect.NoError(p.t, err)
	p.send(source, subtask, stage.SourceEvent{Splits: [][]byte{encoded}})
}

func (p *alignedPair) assignNothing(subtask int, wait frontier.Wait) {
	p.t.Helper()
	p.send("mixed", subtask, stage.SourceEvent{Splits: [][]byte{}, Wait: wait})
}

// switchSource sends the events of the switch of a hybrid source.
func (p *alignedPair) switchSource() {
	p.t.Helper()
	for subtask := range 2 {
		p.send("mixed", subtask, stage.SourceEvent{Wait: frontier.ForAssignment})
	}
}

// wantPaused checks that the last record of a sink has passed a watermark by the drift, and by at most a batch more.
func (p *alignedPair) wantPaused(name string, out *collect.Sink[int], slowest int) {
	p.t.Helper()
	const batch = 1024
	records := out.Values()
	least := slowest + pairDrift + 1
	if got := records[len(records)-1]; got < least || got > least+batch {
		p.t.Errorf("%s is paused at %d, want %d to %d", name, got, least, least+batch)
	}
}

// Subtask 1 passes on the event time that subtask 0 has reached, and then gets a quiet partition. It must hold back
// the group at that event time, whatever it has read itself.
func TestAlignmentCountsTheEmittedWatermark(t *testing.T) {
	t.Parallel()
	const old, reached = 10, 5000
	for name, test := range map[string]struct {
		switches bool
		// Before subtask 0 reads, subtask 1 reads an old file if reads is true. If waits is true, it then gets an
		// empty assignment with wait.
		reads, waits bool
		wait         frontier.Wait
	}{
		"switch before its first report": {switches: true},
		"switch after an old file":       {switches: true, reads: true, waits: true, wait: frontier.ForSwitch},
		"wait for input":                 {reads: true, waits: true, wait: frontier.ForInput},
		"no wait":                        {reads: true, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newAlignedPair(t, time.Second)
				p.assignNothing(0, frontier.NotWaiting)
				if test.reads {
					p.assign("mixed", 1, smallFile(old))
				}
				if test.waits {
					p.assignNothing(1, test.wait)
				}
				p.assign("mixed", 0, smallFile(reached))
				if test.switches {
					p.switchSource()
				}
				p.assign("mixed", 1, quietPartition)
				p.assignNothing(0, frontier.NotWaiting)

				p.assign("other", 0, datagen.Split{To: pairRecords, Step: 1})
				p.wantPaused("the other source", p.other, reached)
				p.assign("mixed", 1, datagen.Split{From: reached + 1, Next: reached + 1, To: pairRecords, Step: 1})
				p.wantPaused("another split of the subtask", p.mixed, reached)
			})
		})
	}
}

// Subtask 1 is idle before it has read anything, and then gets a quiet partition. That must not pause the group.
func TestAlignmentIgnoresAnIdleSubtaskUntilItHasRead(t *testing.T) {
	t.Parallel()
	const reached, interval = 5000, time.Minute
	for name, idleBeforeSwitch := range map[string]bool{"idle before the switch": true, "idle after it": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newAlignedPair(t, interval)
				p.assignNothing(0, frontier.NotWaiting)
				if idleBeforeSwitch {
					p.assignNothing(1, frontier.ForSwitch)
				}
				p.assign("mixed", 0, smallFile(reached))
				p.switchSource()
				if !idleBeforeSwitch {
					// The subtask has just reported the end of the file, and the interval has not passed.
					p.assignNothing(1, frontier.NotWaiting)
				}
				p.assign("mixed", 1, quietPartition)
				p.assignNothing(0, frontier.NotWaiting)

				p.assign("other", 0, datagen.Split{To: pairRecords, Step: 1})
				// Subtask 0 holds back the group until its next report.
				time.Sleep(interval) //nolint:forbidigo // the virtual clock moves
				pass(t, p.Stepped)
				if got := len(p.other.Values()); got != pairRecords {
					t.Errorf("the other source has read %d records, want all %d", got, pairRecords)
				}
			})
		})
	}
}

// A subtask whose own records are behind the group keeps reading, even if it has passed on a watermark that is ahead.
func TestAlignmentDoesNotPauseOldRecordsBehindTheEmittedWatermark(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const slowest, reached = 3000, 20_000
		p := newAlignedPair(t, time.Second)
		p.assignNothing(1, frontier.NotWaiting)
		p.assign("mixed", 0, smallFile(reached))
		p.assign("other", 0, datagen.Split{From: slowest, Next: slowest, To: slowest + 1, Step: 1})
		p.assign("mixed", 1, datagen.Split{To: pairRecords, Step: 1})
		p.wantPaused("the subtask", p.mixed, slowest)
	})
}
