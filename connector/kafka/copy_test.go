//go:build long

package kafka

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/storage"
)

// pendingCheckpoints lets two subtasks write two records in each of three checkpoints, of which none is committed.
func (j *job) pendingCheckpoints() (last *snapshot) {
	j.Helper()
	j.start(2, nil)
	for range 3 {
		j.write(2)
		last = j.checkpoint()
	}
	return last
}

// expire aborts transactions, as the brokers do after their timeout.
func (j *job) expire(held ...committable) {
	j.Helper()
	tool := j.transactions()
	for _, c := range held {
		j.mustWrite(tool.Abort(j.deadline(), c.Txn))
	}
}

// forgetIDs makes the coordinator deny that it knows the ids of the job's first attempt, as it does after a week.
func (j *job) forgetIDs() {
	forgotten := func(id string) bool { return strings.Contains(id, j.lineage+".1.") }
	j.fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		j.fake.KeepControl()
		switch r := req.(type) {
		case *kmsg.EndTxnRequest:
			if forgotten(r.TransactionalID) {
				return endTxn(kerr.InvalidProducerIDMapping)(req), nil, true
			}
		case *kmsg.DescribeTransactionsRequest:
			if forgotten(r.TransactionalIDs[0]) {
				return describeTransactions("", -1, -1, kerr.TransactionalIDNotFound.Code)(req), nil, true
			}
		}
		return nil, nil, false
	})
}

// onRepublishing calls hook before the broker handles a request under a transactional id that publishes copies.
func (j *job) onRepublishing(hook func(kmsg.Request) kmsg.Response) {
	j.fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		j.fake.KeepControl()
		id := ""
		switch r := req.(type) {
		case *kmsg.EndTxnRequest:
			id = r.TransactionalID
		case *kmsg.InitProducerIDRequest:
			if r.TransactionalID != nil {
				id = *r.TransactionalID
			}
		}
		if !strings.HasSuffix(id, ".write-ahead") {
			return nil, nil, false
		}
		resp := hook(req)
		return resp, nil, resp != nil
	})
}

func (j *job) stored() (names []string) {
	j.Helper()
	j.mustWrite(j.storage.List(j.deadline(), "", func(name string, _ int64) error {
		names = append(names, name)
		return nil
	}))
	return names
}

// setMarker writes the marker of subtask 0 as an operator does.
func (j *job) setMarker(value string) {
	j.Helper()
	r := &kgo.Record{Topic: defaultMarkerTopic, Key: []byte(j.lineage + ".out.0")}
	if value != "" {
		r.Value = []byte(value)
	}
	j.record(r)
}

func TestAbortedTransactionsArePublishedFromTheirCopies(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		for name, aborted := range map[string]func([]committable) []committable{
			"all":                  func(held []committable) []committable { return held },
			"only the oldest":      func(held []committable) []committable { return held[:1] },
			"one in the middle":    func(held []committable) []committable { return held[3:4] },
			"only the last of all": func(held []committable) []committable { return held[5:] },
		} {
			t.Run(name, func(t *testing.T) {
				j := newJob(connect(t, &cluster{T: t, fake: c.fake, servers: c.servers}))
				s := j.pendingCheckpoints()
				j.write(1) // The sweep aborts these records.
				j.flush()
				j.crash()
				j.expire(aborted(j.decode(s))...)
				for range 2 { // The second start finds the copies deleted, and must not need them.
					j.crash()
					j.start(3, s)
					j.wantExact([]int{6, 6})
				}
				j.write(1)
				j.full()
				j.wantExact([]int{7, 7, 1})
				wantValues(t, j.stored())
			})
		}
	})
}

func TestCopyKeepsEveryFieldAndTheDeadLetters(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	other, letters := c.topic(3), c.topic(1)
	j := newJob(c, DeadLetterTopic(letters))
	j.encoder = func(v string, r *Record) error {
		r.Key = []byte("k")
		switch v {
		case "unwritable":
			return errors.New("it is bad")
		case "elsewhere":
			r.Topic, r.Partition = other, 2
			r.Value, r.Headers = []byte(v), []Header{{"h", []byte("x")}}
		}
		return nil
	}
	j.start(1, nil)
	j.mustWrite(j.writers[0].Write([]string{"elsewhere", "unwritable", "tombstone"}, []int64{1000, 2000, 3000}))
	s := j.checkpoint()
	j.crash()
	j.expire(j.decode(s)...)
	j.start(1, s)
	wantValues(t, c.records(other), "2 k=elsewhere @1000 h:x")
	wantValues(t, c.records(j.topic), "0 k deleted")
	wantValues(t, c.committed(letters), "unwritable")
}

// Only the markers show which of the transactions were committed.
func TestForgottenTransactionsAreNotRepeated(t *testing.T) {
	parallel(t)
	for _, c := range []*cluster{newCluster(t), newV1(t)} {
		j := newJob(c)
		s := j.pendingCheckpoints()
		j.crash()
		held := j.decode(s)
		for _, committed := range held[:3] {
			j.mustWrite(j.transactions().Commit(j.deadline(), committed.Txn))
		}
		j.expire(held[3:]...)
		j.forgetIDs()
		j.start(1, s)
		j.wantExact([]int{6, 6})
	}
}

func TestCrashBetweenTwoTransactionsOfARepublishing(t *testing.T) {
	parallel(t)
	for _, c := range []*cluster{newCluster(t), newV1(t)} {
		j := newJob(c)
		s := j.pendingCheckpoints()
		j.crash()
		j.expire(j.decode(s)...)
		dying, die := context.WithCancel(j.deadline())
		var commits atomic.Int64
		j.onRepublishing(func(req kmsg.Request) kmsg.Response {
			if end, ok := req.(*kmsg.EndTxnRequest); ok && end.Commit && commits.Add(1) == 4 {
				die()
				return endTxn(kerr.CoordinatorLoadInProgress)(req)
			}
			return nil
		})
		j.mustWrite(j.newAttempt(1))
		expect.ErrorIs(t, j.committer.Commit(dying, j.decode(s)), context.Canceled)
		die()
		j.crash()
		j.start(2, s)
		j.wantExact([]int{6, 6})
	}
}

func TestTransactionThatIsAbortedWhileTheJobRuns(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		s := j.pendingCheckpoints()
		j.expire(j.pending[0])
		err := j.committer.Commit(j.deadline(), j.pending)
		expect.Error(t, err, j.pending[0].Txn.ID, "nothing is lost")
		if errors.Is(err, connector.ErrFatal) || isLostOrUnknown(err) {
			t.Errorf("the error prevents a restart: %v", err)
		}
		j.crash()
		j.start(2, s)
		j.wantExact([]int{6, 6})
	})
}

// A paused process has committed the first checkpoint and goes on to the next, while recovery takes the first for
// unknown. Recovery must have aborted the later transactions before it publishes their copies.
func TestPausedProcessCannotCommitWhatIsRepublished(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		s := j.pendingCheckpoints()
		j.crash()
		held := j.decode(s)
		j.expire(held[0])
		j.mustWrite(j.newAttempt(1))
		j.mustWrite(j.committer.Commit(j.deadline(), held))
		for _, late := range held[2:] {
			if err := j.transactions().Commit(j.deadline(), late.Txn); !isLostOrUnknown(err) {
				t.Errorf("a late commit of %s returns %v", late, err)
			}
		}
		j.wantExact([]int{6, 6})
	})
}

// Another process publishes the copy just before this one initializes the id, so a marker that was read earlier
// would be outdated.
func TestMarkerIsReadAfterOtherProcessesAreFenced(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	j.write(2)
	s := j.checkpoint()
	j.crash()
	j.expire(j.decode(s)...)
	j.mustWrite(j.newAttempt(1))
	j.storage = keepingBlobs{j.storage}
	first := j.committer
	j.mustWrite(j.newAttempt(1))
	other := j.committer
	defer first.Close()
	var overtaken atomic.Bool
	j.onRepublishing(func(req kmsg.Request) kmsg.Response {
		if req.Key() == int16(kmsg.InitProducerID) && overtaken.CompareAndSwap(false, true) {
			j.fake.SleepControl(func() {
				if err := other.Commit(j.deadline(), j.decode(s)); err != nil {
					t.Error(err)
				}
			})
		}
		return nil
	})
	j.mustWrite(first.Commit(j.deadline(), j.decode(s)))
	j.wantExact([]int{2})
}

// keepingBlobs is the storage of a process that is paused before it deletes anything.
type keepingBlobs struct{ storage.Blobs }

func (keepingBlobs) Delete(context.Context, string) error { return nil }

func TestLostCopyIsReportedAndCanBeRestored(t *testing.T) {
	parallel(t)
	for name, damage := range map[string]func(j *job, name string, data []byte) error{
		"does not exist":       func(j *job, name string, _ []byte) error { return j.storage.Delete(j.deadline(), name) },
		"has a wrong checksum": func(j *job, name string, data []byte) error { return j.put(name, make([]byte, len(data))) },
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(newCluster(t))
			s := j.pendingCheckpoints()
			j.crash()
			held := j.decode(s)
			j.expire(held...)
			file := held[2].Txn.copy.log.Files()[0].Name // The second copy of subtask 0.
			backup, err := j.storage.Get(j.deadline(), file)
			j.mustWrite(err)
			j.mustWrite(damage(j, file, backup))
			err = j.tryStart(2, s)
			expect.Error(t, err, file+" "+name, "restore the file from a backup", held[4].Txn.ID)
			expect.ErrorIs(t, err, connector.ErrTransactionLost)
			if lost := err.(interface{ Unwrap() []error }).Unwrap(); len(lost) != 2 {
				t.Errorf("%d transactions are reported as lost, want 2", len(lost))
			}
			j.wantExact([]int{2, 6})
			j.crash()
			j.mustWrite(j.put(file, backup))
			j.start(2, s)
			j.wantExact([]int{6, 6})
		})
	}
}

func (j *job) put(name string, data []byte) error {
	return j.storage.Put(j.deadline(), name, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

func TestMarkerThatHasGoneBackwardsIsRefused(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	j.write(1)
	j.full()
	j.write(1)
	s := j.checkpoint()
	j.crash()
	j.expire(j.decode(s)...)
	j.setMarker("")
	const previous = `{"version":1,"marker":1000001}`
	for range 2 {
		err := j.tryStart(1, s)
		expect.Error(t, err, "its marker is 0, although the job has committed 1000001", "the key "+j.lineage+".out.0", previous+", the sink publishes the copy")
		wantFatal(t, err, true)
		j.crash()
	}
	j.setMarker(previous)
	j.start(1, s)
	j.wantExact([]int{2})
}

// The committer finds its commit hanging and dies before it has completed that. The brokers then abort the records.
func TestCommitThatMayBePartialIsRefused(t *testing.T) {
	parallel(t)
	for remedy, want := range map[string]int{"": 1, `{"version":1,"marker":1000001}`: 0} {
		j := newJob(newV1(t))
		j.start(1, nil)
		j.write(1)
		s := j.checkpoint()
		j.skipControlRecords()
		dying, die := context.WithCancel(j.deadline())
		j.committer.(*committer).hanging.beforeCommit = dieAfter(j.committer.(*committer).hanging.beforeCommit, die)
		expect.ErrorIs(t, j.committer.Commit(dying, j.pending), context.Canceled)
		j.crash()
		j.reuseID(j.decode(s)[0].Txn)
		for range 2 {
			err := j.tryStart(1, s)
			expect.Error(t, err, "may be committed only in part", j.topic+"[0]", "With a null value (a tombstone), the sink publishes the copy")
			wantFatal(t, err, true)
			j.crash()
		}
		j.setMarker(remedy)
		for range 2 {
			j.start(1, s)
			j.wantExact([]int{want})
			j.crash()
		}
		wantValues(t, j.stored())
	}
}

func dieAfter[A, B any](step func(context.Context, A, B) error, die func()) func(context.Context, A, B) error {
	return func(ctx context.Context, a A, b B) error {
		err := step(ctx, a, b)
		die()
		return errors.Join(err, ctx.Err())
	}
}

// reuseID initializes the id of a transaction, which aborts its open records and ends skipControlRecords.
func (j *job) reuseID(t Transaction) {
	j.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &t.ID, 60_000
	_, err := req.RequestWith(j.deadline(), j.client)
	j.mustWrite(err)
}

func TestHangingTransactionWithAnUnknownOutcomeIsRefused(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	j.write(1)
	s := j.checkpoint()
	j.crash()
	j.forgetIDs()
	err := j.tryStart(1, s)
	expect.Error(t, err, "was left open in", j.topic+"[0]", "its outcome is unknown")
	wantFatal(t, err, true)
	if note := noteName(j.decode(s)[0].Txn); !strings.Contains(strings.Join(j.stored(), " "), note) {
		t.Errorf("the storage has %q, but not %s", j.stored(), note)
	}
}

// A transaction of TwoPhase is stored like one of an earlier release.
func TestSwitchBetweenExactlyOnceAndTwoPhase(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c, twoPhase)
		s := j.pendingCheckpoints()
		wantValues(t, j.stored())
		j.crash()
		j.opts = append(j.opts, ExactlyOnce("weir.test"))
		j.start(2, s)
		j.write(1)
		s = j.checkpoint()
		j.crash()
		j.expire(j.decode(s)...)
		j.opts = append(j.opts, twoPhase)
		j.start(2, s)
		j.wantExact([]int{7, 7})
		wantValues(t, j.stored())
	})
}

func TestDeniedMarkerTopicIsRefusedAfterTheRestoredCommits(t *testing.T) {
	parallel(t)
	for _, denied := range []kmsg.Key{kmsg.CreateTopics, kmsg.Fetch} {
		j := newJob(newCluster(t), twoPhase)
		s := j.pendingCheckpoints()
		j.crash()
		var deny atomic.Bool
		deny.Store(true)
		j.fake.ControlKey(int16(denied), func(req kmsg.Request) (kmsg.Response, error, bool) {
			j.fake.KeepControl()
			if !deny.Load() {
				return nil, nil, false
			}
			if denied == kmsg.Fetch {
				return refuseFetch(kerr.TopicAuthorizationFailed)(req), nil, true
			}
			resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
			resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: defaultMarkerTopic, ErrorCode: kerr.TopicAuthorizationFailed.Code}}
			return resp, nil, true
		})
		j.opts = append(j.opts, ExactlyOnce("weir.test"))
		err := j.tryStart(2, s)
		expect.Error(t, err, defaultMarkerTopic, "allow Read, Write and DescribeConfigs", "kafka.MarkerTopic", "kafka.TwoPhase")
		wantFatal(t, err, true)
		deny.Store(false)
		j.wantExact([]int{6, 6})
		j.crash()
		j.start(2, s)
		j.wantExact([]int{6, 6})
	}
}

// writeOnlyBlobs fails the test if a segment is read.
type writeOnlyBlobs struct {
	storage.Blobs
	t *testing.T
}

func (b writeOnlyBlobs) GetRange(_ context.Context, name string, _, _ int64) ([]byte, error) {
	b.t.Errorf("%s is read", name)
	return nil, storage.ErrNotFound
}

func TestHealthyJobReadsNoCopyAndLeavesNone(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		j.storage = writeOnlyBlobs{j.storage, t}
		s := j.pendingCheckpoints()
		if n := len(j.stored()); n != 6 {
			t.Errorf("%d copies of 6 transactions", n)
		}
		j.crash()
		j.start(2, s)
		j.write(1)
		j.full()
		j.wantExact([]int{7, 7})
		wantValues(t, j.stored())
	})
}
