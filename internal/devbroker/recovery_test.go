package devbroker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// afterEachEnd runs a test with a restart after a clean stop, after a crash, and after both.
func afterEachEnd(t *testing.T, test func(f *fixture, restart func())) {
	t.Parallel()
	stop, crash := (*fixture).stop, (*fixture).crash
	for name, ends := range map[string][]func(*fixture){"stop": {stop}, "crash": {crash}, "stop and crash": {stop, crash}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, map[string]int{"t": 2})
			test(f, func() {
				for _, end := range ends {
					end(f)
					f.start()
				}
			})
		})
	}
}

// ending returns the request that commits the open transaction of cl, as a job's checkpoint holds it.
func (f *fixture) ending(cl *kgo.Client) *kmsg.EndTxnRequest {
	f.Helper()
	id, epoch, err := cl.ProducerID(f.Context())
	f.must(err)
	return &kmsg.EndTxnRequest{TransactionalID: cl.OptValue(kgo.TransactionalID).(string), ProducerID: id, ProducerEpoch: epoch, Commit: true}
}

func (f *fixture) end(req *kmsg.EndTxnRequest) error {
	f.Helper()
	resp, err := req.RequestWith(f.Context(), f.kafka())
	f.must(err)
	return kerr.ErrorForCode(resp.ErrorCode)
}

func TestTopicsRecordsAndGroupOffsetsSurvive(t *testing.T) {
	afterEachEnd(t, func(f *fixture, restart func()) {
		f.produce("implicit", "a", "b")
		var offsets kadm.Offsets
		offsets.AddOffset("implicit", 0, 1, -1)
		f.must(kadm.NewClient(f.kafka()).CommitAllOffsets(f.Context(), "group", offsets))
		restart()
		f.produce("implicit", "c")
		f.expect("implicit", "a", "b", "c")
		fetched, err := kadm.NewClient(f.kafka()).FetchOffsets(f.Context(), "group")
		f.must(err)
		if o, _ := fetched.Lookup("implicit", 0); o.At != 1 {
			f.Errorf("the group is at offset %d, want 1", o.At)
		}
	})
}

func TestTransactionsSurvive(t *testing.T) {
	afterEachEnd(t, func(f *fixture, restart func()) {
		committed, aborted := f.ending(f.begin("a", "a0", "a1")), f.ending(f.begin("b", "b0", "b1"))
		toCommit := f.ending(f.begin("c", "c0", "c1"))
		f.begin("d", "d0", "d1")
		f.must(f.end(committed))
		aborted.Commit = false
		f.must(f.end(aborted))
		restart()
		f.expect("t", "a0", "a1")

		f.must(f.end(committed)) // The first answer may have been lost.
		aborted.Commit = true
		if f.end(aborted) == nil {
			f.Error("the broker reports the commit of an aborted transaction")
		}
		f.must(f.end(toCommit))
		f.must(f.end(f.ending(f.begin("d", "e0", "e1")))) // A new producer aborts the transaction of its id.
		f.expect("t", "a0", "c0", "e0", "a1", "c1", "e1")
		restart()
		f.expect("t", "a0", "c0", "e0", "a1", "c1", "e1")
	})
}

func (f *fixture) segment(suffix string) string {
	return filepath.Join(f.config.Dir, "partitions", "t-0", "0"+suffix)
}

func (f *fixture) shorten(path string, by int64) {
	f.Helper()
	info, err := os.Stat(path)
	f.must(err)
	f.must(os.Truncate(path, info.Size()-by))
}

func TestARetriedBatchIsStoredOnce(t *testing.T) {
	afterEachEnd(t, func(f *fixture, restart func()) {
		f.produce("t", "a")
		batch, err := os.ReadFile(f.segment(".dat"))
		f.must(err)
		restart()
		c := f.client()
		topic, err := c.Topic(f.Context(), "t")
		f.must(err)
		req := kmsg.NewPtrProduceRequest()
		req.Acks, req.Topics = -1, []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topic.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
		resp, err := req.RequestWith(f.Context(), c.broker())
		f.must(err)
		f.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
		f.expect("t", "a")
	})
}

func TestCrashWithinABatch(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	f.produce("t", "a")
	f.produce("t", "torn")
	f.crash()
	f.shorten(f.segment(".dat"), 3)
	f.shorten(f.segment(".idx"), indexEntrySize)
	f.start()
	f.produce("t", "b")
	f.expect("t", "a", "b")
}

func TestCrashBeforeAnIndexEntry(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	open := f.ending(f.begin("a", "a"))
	f.crash()
	want, err := os.ReadFile(f.segment(".idx"))
	f.must(err)
	f.shorten(f.segment(".idx"), indexEntrySize)
	f.start()
	got, err := os.ReadFile(f.segment(".idx"))
	f.must(err)
	if len(got) != len(want) || got[indexEntrySize-1] != want[indexEntrySize-1] {
		t.Errorf("the index is %x, want one like %x", got, want)
	}
	f.expect("t")
	f.must(f.end(open))
	f.expect("t", "a")
}

func TestCrashBetweenAMarkerAndItsEntry(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	open := f.ending(f.begin("a", "a"))
	path := filepath.Join(f.config.Dir, "pids.log")
	before, err := os.ReadFile(path)
	f.must(err)
	f.must(f.end(open))
	f.crash()
	f.must(os.WriteFile(path, before, 0o600))
	f.start()
	f.must(f.end(open))
	f.expect("t", "a")
}

func TestACorruptBatchIsReported(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	f.produce("t", "a")
	f.stop()
	data, err := os.ReadFile(f.segment(".dat"))
	f.must(err)
	for _, at := range []int{batchLengthEnd - 2, len(data) - 1} {
		data[at] ^= 1
		f.must(os.WriteFile(f.segment(".dat"), data, 0o600))
		_, err = Start(f.config)
		expect.Error(t, err, "0.dat has a corrupt batch at byte 0")
		data[at] ^= 1
	}
}

func TestDamageIsReported(t *testing.T) {
	for _, c := range []struct {
		file string
		// damage returns the new content of the file, or nil to delete it.
		damage func([]byte) []byte
		want   string
	}{
		{"meta.json", func([]byte) []byte { return nil }, "meta.json is missing or empty"},
		{"meta.json", func([]byte) []byte { return []byte("{}") }, "meta.json is missing or empty"},
		{"topics.json", func([]byte) []byte { return nil }, "t-0, but topics.json is missing or does not list it"},
		{"topics.json", func([]byte) []byte { return []byte("{}") }, "t-0, but topics.json is missing or does not list it"},
		{"partitions/t-0/0.dat", func([]byte) []byte { return nil }, "0.dat"},
		{"partitions/t-0/0.dat", func([]byte) []byte { return []byte{} }, "0.dat has a corrupt batch at byte 0"},
		{"partitions/t-0/0.dat", func(b []byte) []byte { b[7] = 7; return b }, "the batch before it ends at 8"},
	} {
		t.Run(filepath.Base(c.file), func(t *testing.T) {
			f := newFixture(t, map[string]int{"t": 1})
			f.produce("t", "a")
			f.produce("t", "b")
			f.stop()
			path := filepath.Join(f.config.Dir, c.file)
			data, err := os.ReadFile(path)
			f.must(err)
			if data = c.damage(data); data == nil {
				f.must(os.Remove(path))
			} else {
				f.must(os.WriteFile(path, data, 0o600))
			}
			_, err = Start(f.config)
			expect.Error(t, err, c.want)
		})
	}
}

func TestCreatedAndDeletedTopicsAreNoDamage(t *testing.T) {
	afterEachEnd(t, func(f *fixture, restart func()) {
		f.produce("t", "a")
		f.produce("automatic", "b")
		_, err := kadm.NewClient(f.kafka()).DeleteTopic(f.Context(), "t")
		f.must(err)
		restart()
		f.expect("automatic", "b")
	})
}

func TestDowntimeDoesNotExtendTheTimeoutOfATransaction(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	f.begin("a", "a")
	f.stop()
	f.must(recoverDir(f.config.Dir, t.Logf))
	var state struct {
		ShutdownAt     time.Time
		InProgressTxns []openTransaction
	}
	f.must(readJSON(filepath.Join(f.config.Dir, "session_state.json"), &state))
	if len(state.InProgressTxns) != 1 || !state.InProgressTxns[0].Start.Equal(state.ShutdownAt) {
		t.Errorf("the transactions are %+v, want one that starts at %v", state.InProgressTxns, state.ShutdownAt)
	}
}

func FuzzRecovery(f *testing.F) {
	entry, err := appendEntry(nil, producerEntry{Type: "init", Producer: 1})
	if err != nil {
		f.Fatal(err)
	}
	batch := kmsg.RecordBatch{Length: 49, Magic: 2, Attributes: transactionalBatch}
	batch.CRC = int32(checksum(batch.AppendTo(nil)[batchCRCEnd:]))
	f.Add(entry)
	f.Add(batch.AppendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		log := newPartitionLog("t", 0)
		batches, _ := eachBatch(data, log.add)
		if _, entries := parseProducers(data); max(batches, entries) > len(data) {
			t.Errorf("parsed %d and %d of %d bytes", batches, entries, len(data))
		}
		_ = log.addMarker(&kmsg.RecordBatch{Records: data}) // Few inputs have a valid checksum.
	})
}
