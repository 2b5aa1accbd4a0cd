//go:build long

package kafka

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestWriteAheadKeepsEveryField(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j, other := newLogJob(c), c.topic(3)
		s := SinkFunc(j.topic, func(v string, r *Record) error {
			r.Key = []byte("k")
			switch v {
			case "skip":
				return ErrSkip
			case "empty":
				r.Value = []byte{}
			case "elsewhere":
				r.Topic = other
				r.Partition = 2
				r.Value = []byte(v)
				r.Headers = []Header{{"h", []byte("x")}, {"g", nil}}
			}
			return nil
		}, j.options()...).WriteAhead("weir.test")
		stored := j.store(s, 1000, "empty", "skip", "elsewhere", "tombstone")
		j.wantPublished()
		j.mustWrite(j.publish(s, stored))
		j.eventually(func() bool { return !c.blocked(j.topic) && !c.blocked(other) && !c.blocked(j.markers) })
		wantValues(t, c.records(j.topic), "0 k= @1000", "0 k deleted")
		wantValues(t, c.records(other), "2 k=elsewhere @1000 h:x g:")
		markers := c.fetch(j.markers)
		offsets, err := json.Marshal(lastOffsets{j.topic: {0: 1}, other: {2: 0}})
		j.mustWrite(err)
		if len(markers) != 1 || string(markers[0].Key) != j.key.Lineage+".out" || string(markers[0].Value) != `{"version":1,"marker":1000001,"job":"orders","topic":"`+j.topic+`","offsets":`+string(offsets)+"}" {
			t.Errorf("the marker topic holds %q", c.records(j.markers))
		}
		if policy := c.setting(j.markers, "cleanup.policy"); policy != "compact" {
			t.Errorf("the marker topic has cleanup.policy=%s", policy)
		}
	})
}

func TestWriteAheadKeepsOrderAcrossTransactions(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		s := Sink(j.topic, text{}, j.options()...).WriteAhead("weir.test", writeahead.SegmentBytes(100_000), writeahead.MaxBatchBytes(1))
		want := numbers(0, 6000)
		j.mustWrite(j.publish(s, j.store(s, connector.NoTimestamp, want...)))
		j.wantPublished(want...)
		j.eventually(func() bool { return !c.blocked(j.markers) })
		if n := len(c.fetch(j.markers)); n != 3 {
			t.Errorf("%d transactions, want 3", n)
		}
	})
}

func TestWriteAheadUsesTheJobConfig(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	stored := j.store(j.sink(), 1, "a")
	// The configuration overrides the address of another broker, which has neither topic.
	s := j.sink(newCluster(t).brokers())
	ctx := jobcontext.With(j.deadline(), func(v *jobcontext.Values) { v.Kafka = &jobcontext.Kafka{Brokers: j.servers, BrokersOverrideCode: true} })
	j.mustWrite(j.committer(s, j.attempt()).Commit(ctx, stored))
	j.wantPublished("a")
}

func TestWriteAheadRejectsContradictoryOptions(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	for want, s := range map[string]*WriteAheadSink[string]{
		"kafka.ExactlyOnce":  j.sink(ExactlyOnce("p")),
		"kafka.AtLeastOnce":  j.sink(AtLeastOnce()),
		"kafka.NoGuarantee":  j.sink(NoGuarantee()),
		"kafka.Witness":      j.sink(Witness()),
		"needs a topic name": j.sink(MarkerTopic("")),
		"also receives":      j.sink(MarkerTopic(j.topic)),
		"needs a prefix":     Sink(j.topic, text{}, j.brokers()).WriteAhead(""),
		"MaxBacklog":         Sink(j.topic, text{}, j.brokers()).WriteAhead("p", writeahead.MaxBacklog(0)),
		"writeahead.Retain":  Sink(j.topic, text{}, j.brokers()).WriteAhead("p", writeahead.Retain(time.Minute, 1)),
	} {
		_, writer := s.NewWriter(j.attempt())
		_, committer := s.NewCommitter(j.attempt())
		for _, err := range []error{writer, committer} {
			expect.Error(t, err, want)
			wantFatal(t, err, true)
		}
	}
	plain := Sink(j.topic, text{}, j.options()...)
	plain.WriteAhead("p") // It must not change the receiver.
	_, err := plain.NewWriter(j.attempt())
	expect.Error(t, err, "kafka.MarkerTopic has no effect without ExactlyOnce or WriteAhead")
	wantFatal(t, err, true)

	s := j.sink(TransactionTimeout(time.Hour))
	expect.Error(t, j.publish(s, nil), "transaction timeout exceeds broker maximum")
}

func wantRecordError(t *testing.T, err error, key string, eventTime int64, parts ...string) {
	t.Helper()
	if e, ok := errors.AsType[*connector.RecordError](err); !ok || e.Key != key || e.EventTime != eventTime {
		t.Errorf("got %v, want the error of the record with key %s and event time %d", err, key, eventTime)
	}
	expect.Error(t, err, parts...)
}

func TestWriteAheadChecksRecordsBeforeItStoresThem(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	w, err := j.sink().NewWriter(j.attempt())
	j.mustWrite(err)
	wantRecordError(t, w.Write([]string{"a", "bad"}, []int64{1, 2}), "b", 2, "a bad value", "kafka.DeadLetterTopic")
	j.mustWrite(w.Close())

	letters := j.cluster.topic(1)
	s := j.sink(DeadLetterTopic(letters))
	j.mustWrite(j.publish(s, j.store(s, 1, "a", "bad", "c")))
	j.wantPublished("a", "c")
	wantValues(t, j.values(letters), "bad")
}

func TestWriteAheadChecksRecordsAgainAtPublishing(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j, large := newLogJob(c), "L"+noise(20_000)
		// The first chunk is sent before the large record is found.
		want := numbers(0, publishChunkRecords+1)
		stored := j.store(j.sink(), 1000, append(slices.Clone(want), large)...)
		j.configure("max.message.bytes", "10000")
		wantRecordError(t, j.publish(j.sink(), stored), "L", 1000, "max.message.bytes", "kafka.SkipUnwritable", "remain in the write-ahead log")
		j.wantPublished()

		letters, ctx := c.topic(1), j.attempt()
		j.mustWrite(j.committer(j.sink(DeadLetterTopic(letters)), ctx).Commit(j.deadline(), stored))
		j.wantPublished(want...)
		j.eventually(func() bool { return !c.blocked(letters) })
		if got := c.values(letters); len(got) != 1 || got[0] != large || ctx.Counter(connector.DeadLetteredCounter) != 1 {
			t.Errorf("%d dead letters, of which %d are counted", len(got), ctx.Counter(connector.DeadLetteredCounter))
		}
	})
}

func TestWriteAheadNoticesChangesOfItsTopic(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		j := newLogJob(realCluster(t))
		s := j.sink(SkipUnwritable())
		first, second := j.store(s, 1000, "a"), j.store(s, 1000, "b", "L"+noise(20_000))
		ctx := j.attempt()
		running := j.committer(s, ctx)
		j.mustWrite(running.Commit(j.deadline(), first))
		j.configure("max.message.bytes", "10000")
		j.mustWrite(running.Commit(j.deadline(), second))
		j.wantPublished("a", "b")
		if n := ctx.Counter(connector.SkippedCounter); n != 1 {
			t.Errorf("%d records skipped, want 1", n)
		}
	})
}

func (j *logJob) deleteTopic() {
	j.Helper()
	_, err := j.adm.DeleteTopic(j.Context(), j.topic)
	j.mustWrite(err)
	j.eventually(func() bool { return j.setting(j.topic, "cleanup.policy") == "" })
}

func TestWriteAheadKeepsRecordsOfADeletedTopic(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	stored := j.store(j.sink(), 1000, "a")
	j.deleteTopic()
	err := j.publish(j.sink(StartTimeout(shortTimeout), SkipUnwritable()), stored)
	expect.Error(t, err, "has no topic "+j.topic)
	wantFatal(t, err, true)
	j.create(j.topic, 1)
	j.mustWrite(j.publish(j.sink(), stored))
	j.wantPublished("a")
}

func TestWriteAheadReplacesTimestampsThatHaveAged(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newLogJob(c)
		stored := j.store(j.sink(), 1000, "a")
		j.configure("message.timestamp.before.max.ms", "3600000")
		j.mustWrite(j.publish(j.sink(), stored))
		j.wantPublished("a")
		if got := c.records(j.topic)[0]; !strings.HasSuffix(got, "@1000 weir.event-time:1000") {
			t.Errorf("got %s", got)
		}
		wantAge(t, c.stored(j.topic, 1)[0], 30*time.Minute)
	})
}

func TestWriteAheadNamesARecordThatBrokersRefuse(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	stored := j.store(j.sink(), 1000, "a")
	fault(j.fake, kmsg.Produce, 1, refuseProduce(kerr.InvalidRecord))
	wantRecordError(t, j.publish(j.sink(), stored), "a", 1000, "INVALID_RECORD", "DescribeConfigs")
	j.mustWrite(j.publish(j.sink(), stored))
	j.wantPublished("a")
}

func TestWriteAheadRejectsAnotherRecordFormat(t *testing.T) {
	parallel(t)
	j := newLogJob(newCluster(t))
	err := j.publisher(j.sink()).Publish(j.deadline(), &writeahead.Batch[*kgo.Record]{Format: codec.Format{ID: "weir.kafka.record", Version: 2}})
	expect.Error(t, err, "weir.kafka.record version 2", "previous version of the job")
	wantFatal(t, err, true)
}

// TestWriteAheadACLs grants what the table in docs/reference/kafka.md lists, and nothing else.
func TestWriteAheadACLs(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		j := newLogJob(s.cluster)
		stored := j.store(j.sink(), 1, "a")
		publishAs := func(acls ...*kadm.ACLBuilder) error {
			as := s.user(acls...)
			return j.publish(j.sink(as[0], as[1]), stored)
		}
		topic := func() *kadm.ACLBuilder { return literal(kadm.OpWrite).Topics(j.topic) }
		ids := func() *kadm.ACLBuilder { return prefixed(kadm.OpWrite).TransactionalIDs("weir.test.") }
		markers := func(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
			return literal(operations...).Topics(j.markers)
		}
		const read, write, describe, create = kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs, kadm.OpCreate
		for _, granted := range [][]kadm.ACLOperation{{read, write, describe}, {read, write, create}, {write, describe, create}, {read, describe}} {
			err := publishAs(topic(), ids(), markers(granted...))
			expect.Error(t, err, "marker topic "+j.markers, "allow Read, Write and DescribeConfigs on the topic, and also Create")
			wantFatal(t, err, true)
		}
		err := publishAs(topic(), markers(read, write, describe))
		expect.Error(t, err, `Write on the transactional ids with the prefix "weir.test."`)
		wantFatal(t, err, true)
		s.mustWrite(publishAs(topic(), ids(), markers(read, write, describe)))
		j.wantPublished("a")
	})
}

func TestLostTransactionPointsToExactlyOnce(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t), twoPhase)
	j.start(1, nil)
	j.write(1)
	j.checkpoint()
	tool := NewTransactions(j.brokers())
	defer tool.Close()
	txn := j.pending[0].Txn
	fault(j.fake, kmsg.EndTxn, 1, endTxn(kerr.InvalidTxnState))
	fault(j.fake, kmsg.DescribeTransactions, 1, describeTransactions("CompleteAbort", txn.ProducerID, txn.Epoch+1, 0))
	expect.Error(t, tool.Commit(j.deadline(), txn), "transaction lost", "use kafka.ExactlyOnce")
}

// The suite checks for leaked goroutines, so it cannot run in parallel with other tests.
func TestWriteAheadAcceptance(t *testing.T) {
	protocols(t, func(t *testing.T, c *cluster) {
		connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[string, writeahead.Committable] {
			own := *c
			own.T = t
			j := newLogJob(&own)
			return connectortest.SinkCase[string, writeahead.Committable]{
				Sink:   func() connector.Sink[string, writeahead.Committable] { return j.sink() },
				Record: strconv.Itoa,
				Read: func() (all []int, err error) {
					j.eventually(func() bool { return !j.blocked(j.topic) })
					for _, v := range j.committed(j.topic) {
						n, err := strconv.Atoi(v)
						if err != nil {
							return nil, err
						}
						all = append(all, n)
					}
					return all, nil
				},
			}
		})
	})
}
