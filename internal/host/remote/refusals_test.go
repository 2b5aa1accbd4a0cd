package remote_test

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

// boundFeed and boundDatabase work only in the process that has built them.
type (
	boundFeed     struct{ *feed }
	boundDatabase struct{ *database }
)

func (boundFeed) InProcess() (string, bool)     { return "it reads from memory", true }
func (boundDatabase) InProcess() (string, bool) { return "it writes to memory", true }

func TestCheckRefusesOptions(t *testing.T) {
	f := newFixture(t)
	f.countAndSum(newFeed(0))
	for _, c := range []struct {
		change func(*remote.Job)
		want   string
	}{
		{func(j *remote.Job) { j.Checkpoint.Dir = "" }, "needs a checkpoint directory"},
		{func(j *remote.Job) { j.Checkpoint.Dir = checkpoint.Memory }, "needs a checkpoint directory"},
		{func(j *remote.Job) { j.Checkpoint.Mode = checkpoint.AtLeastOnce }, "only exactly-once checkpoints"},
		{func(j *remote.Job) { j.Checkpoint.Dir = "other://bucket" }, "no storage for other://"},
		{func(j *remote.Job) { j.Checkpoint.SavepointDir = "other://bucket" }, "no storage for other://"},
		{func(j *remote.Job) { j.Restore.Path = "other://bucket/savepoint" }, "no storage for other://"},
		{func(j *remote.Job) { j.MaxParallelism = 1 }, "parallelism"},
	} {
		job := f.job
		c.change(&job)
		_, err := job.Check()
		expect.Error(t, err, c.want)
	}
}

func TestCheckNamesEveryPartThatCannotTravel(t *testing.T) {
	type request struct{ Reply chan int }
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] {
		s := stream.From(j, "in", boundFeed{newFeed(0)})
		stream.To(s, "memory", boundDatabase{f.out})
		requests := stream.Map(s, func(record) request { return request{} }, stream.ID("ask"))
		return stream.Map(requests, func(request) record { return record{} }, stream.ID("answer"), stream.Parallelism(1))
	})
	_, err := f.job.Check()
	expect.Error(t, err, `source "in" cannot run on a cluster: it reads from memory`, `sink "memory" cannot run on a cluster: it writes to memory`,
		`the edge from "ask"`, "refusals_test.go:", "Reply", "stream.WireCodec")
}

func TestChildWithAnotherJobIsFatal(t *testing.T) {
	t.Parallel()
	for name, slot := range map[string]int{"master": testhost.Master, "worker": 1} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.build(func(j *stream.Job) stream.Stream[record] { return count(read(j, "in", newFeed(10))) })
			other := f.job.Graph
			f.countAndSum(newFeed(10))
			f.inSlot = func(at int, job *remote.Job) {
				if at == slot {
					job.Graph = other
				}
			}
			f.start().wantFailure(true, "has built another job than the one that was submitted")
		})
	}
}

func TestJarOfAnotherReleaseIsFatal(t *testing.T) {
	t.Parallel()
	const hash = "b210d0836c0e49cce1445517725fc677"
	for name, fingerprint := range map[string]string{"without a release": hash, "of a later release": "release-1000-" + hash} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.countAndSum(newFeed(10))
			f.host.Plan.Fingerprint = fingerprint
			f.start().wantFailure(true, "the jar was written with another release of Weir")
		})
	}
}

func TestCheckpointDirectoryThatAWorkerDoesNotSeeIsFatal(t *testing.T) {
	f := newFixture(t)
	f.countAndSum(newFeed(10))
	f.inSlot = func(slot int, job *remote.Job) {
		if slot == 1 {
			job.Schemes = []storage.Scheme{newBucket("chk")}
		}
	}
	f.start().wantFailure(true, "the checkpoint directory chk://bucket/jobs is not shared")
}

func TestPanicFailsTheAttempt(t *testing.T) {
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] {
		return stream.Map(count(read(j, "in", newFeed(10).release(10))), func(record) record { panic("no such customer") }, stream.ID("bill"))
	})
	f.start().wantFailure(false, "panic", "no such customer", "refusals_test.go:")
}

// brokenCodec encodes no record.
type brokenCodec struct{ codec.Codec[record] }

func (brokenCodec) Append([]byte, record) ([]byte, error) {
	return nil, errors.New("the record has no encoding")
}

func TestBatchThatCannotBeEncodedFailsTheAttempt(t *testing.T) {
	f := newFixture(t)
	f.build(func(j *stream.Job) stream.Stream[record] {
		stream.WireCodec(j, codec.Codec[record](brokenCodec{codec.JSON[record]()}))
		return count(read(j, "in", newFeed(10).release(10)))
	})
	expect.Error(t, f.start().wait(), `the edge from "in"`, `to "count" cannot send a record`, "the record has no encoding")
	f.wantRows(counts, nil)
}

func TestRequiredStateRefusesAnEmptyStart(t *testing.T) {
	f := newFixture(t)
	f.countAndSum(newFeed(10))
	f.job.Graph.StateRequired = true
	f.start().wantFailure(true, "there is no snapshot to resume from")
}

// endlessFeed is a feed of an unbounded job.
type endlessFeed struct{ *feed }

func (endlessFeed) Bounded() bool { return false }

func TestMissingDirectoryRepeatsNoOutput(t *testing.T) {
	f := newFixture(t)
	out := t.TempDir()
	start := func(dir string) *execution {
		f.build(func(j *stream.Job) stream.Stream[record] {
			s := stream.From(j, "in", endlessFeed{newFeed(10).release(10)})
			stream.To(s, "files", filesink.New(filesink.Local(out), filesink.JSONLines[record]()))
			return s
		})
		f.job.Checkpoint.Dir, f.host.JobID = "chk://bucket/"+dir, dir
		return f.start()
	}
	start("jobs").finish()
	start("missing").wantFailure(true, "sink files", "that its directory does not know", "--fresh")
	f.job.Restore.Fresh = true
	start("missing").finish()
}
