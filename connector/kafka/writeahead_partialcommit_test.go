//go:build long

package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// commitInPart leaves the partitions as an interrupted repair does: either the records or the marker
// of a batch are committed. It needs the first protocol, in which two transactions share an epoch.
func (j *logJob) commitInPart(stored []writeahead.Committable, records kgo.TransactionEndTry) {
	j.Helper()
	j.crashInPublish(j.sink(), stored, func(s *publishSession, b *logBatch) {
		cl := s.producer.client
		j.mustWrite(errors.Join(s.produceRecords(b.Encoded), cl.EndTransaction(j.deadline(), records),
			cl.BeginTransaction(), s.produceMarker(b.Marker), cl.EndTransaction(j.deadline(), !records)))
	})
}

func TestPartialCommitEndsTheJobAndKeepsTheLog(t *testing.T) {
	parallel(t)
	const again, onwards = `{"version":1,"marker":1000001}`, `{"version":1,"marker":2000001}`
	for name, c := range map[string]struct {
		records kgo.TransactionEndTry
		remedy  string
		want    []string
	}{
		"lost records are published again": {kgo.TryAbort, again, []string{"a", "b", "c"}},
		"lost records are omitted":         {kgo.TryAbort, onwards, []string{"a", "c"}},
		"a lost marker is replaced":        {kgo.TryCommit, onwards, []string{"a", "b", "c"}},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLogJob(newV1(t))
			j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
			stored := j.store(j.sink(), 1, "b")
			j.commitInPart(stored, c.records)
			committed, discarded := j.markers, j.topic
			if c.records == kgo.TryCommit {
				committed, discarded = discarded, committed
			}
			for range 2 { // A restart must not hide the error.
				err := j.publish(j.sink(), stored)
				expect.Error(t, err, fmt.Sprintf("committed in %s[0], but not in %s[0]", committed, discarded), "the key "+j.key.String(),
					again+", the sink publishes the batch again", onwards+", the sink continues")
				wantFatal(t, err, true)
			}
			j.record(&kgo.Record{Topic: j.markers, Key: []byte(j.key.String()), Value: []byte(c.remedy)})
			j.mustWrite(j.publish(j.sink(), append(stored, j.store(j.sink(), 1, "c")...)))
			j.wantPublished(c.want...)
		})
	}
}

func TestPartialCommitOfTheFirstBatch(t *testing.T) {
	parallel(t)
	j := newLogJob(newV1(t))
	stored := j.store(j.sink(), 1, "a")
	j.commitInPart(stored, kgo.TryAbort)
	j.transaction(j.topic, "commit", "foreign")
	expect.Error(t, j.publish(j.sink(), stored), "With a null value (a tombstone), the sink publishes the batch again")
	j.record(&kgo.Record{Topic: j.markers, Key: []byte(j.key.String())})
	j.mustWrite(j.publish(j.sink(), stored))
	j.wantPublished("foreign", "a")
}

func TestControlRecordOfAnotherProducerIsNotTheOutcome(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		j.mustWrite(j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), j.pausedBeforeCommit(func() { c.transaction(j.topic, "abort", "foreign") })))
		j.wantMarker(j.publisher(j.sink()), 1_000_001)
	})
}

func TestRecordsThatAreGoneAreNotAPartialCommit(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "a")))
	p := j.publisher(j.sink())
	var before kadm.Offsets
	before.AddOffset(j.topic, 0, 1, -1)
	_, err := j.adm.DeleteRecords(j.deadline(), before)
	j.mustWrite(err)
	j.wantMarker(p, 1_000_001)
	j.deleteTopic()
	j.wantMarker(p, 1_000_001)
	j.create(j.topic, 1)
	j.wantMarker(p, 1_000_001)
	j.transaction(j.topic, "abort", "foreign")
	j.wantMarker(p, 1_000_001)
}

func TestFencedPublisherReportsNoPartialCommit(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	fenced := j.publisher(j.sink())
	j.wantMarker(fenced, 0)
	var search markerSearch
	j.mustWrite(j.publishWith(j.sink(), j.store(j.sink(), 1, "a"), j.pausedBeforeCommit(func() {
		var err error
		_, search, err = fenced.session.markers.read(j.deadline(), j.key)
		j.mustWrite(err)
	})))
	err := fenced.session.checkLastBatch(j.deadline(), search)
	expect.Error(t, err, "another process of the job")
	wantFatal(t, err, false)
}

func TestLastBatchThatCannotBeCheckedCausesAWarning(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	publish := func(s *WriteAheadSink[string], value, warning string) {
		t.Helper()
		stored := j.store(s, 1, value)
		logging, log := loggingContext()
		attempt := j.attempt()
		attempt.Log = logging.Log
		j.mustWrite(j.committer(s, attempt).Commit(j.deadline(), stored))
		if !strings.Contains(log.String(), warning) {
			t.Errorf("the log lacks %q: %s", warning, log)
		}
	}
	publish(j.sink(Client(kgo.ProducerBatchMaxBytes(requestOverhead))), "a", "too many partitions")
	j.mustWrite(j.publish(j.sink(), j.store(j.sink(), 1, "b")))
	output := j.fake.TopicInfo(j.topic).TopicID
	j.fake.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		if req.(*kmsg.FetchRequest).Topics[0].TopicID != output {
			return nil, nil, false
		}
		return refuseFetch(kerr.TopicAuthorizationFailed)(req), nil, true
	})
	publish(j.sink(), "c", "allow Read on the topic")
	j.wantPublished("a", "b", "c")
}

// The check for hanging transactions closes its client after a network error.
func TestNetworkErrorOfTheHangingCheckKeepsTheSession(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	p := j.publisher(j.sink())
	failed := fault(j.fake, kmsg.DescribeTransactions, 2, lost)
	j.wantMarker(p, 0)
	if n := failed.Load(); n != 2 {
		t.Errorf("%d requests have failed, want 2", n)
	}
}
