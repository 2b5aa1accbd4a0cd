package devbroker

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestADirectoryHasOneBroker(t *testing.T) {
	expect.SkipWithoutLocks(t)
	f := newFixture(t, nil)
	_, err := Start(f.config)
	expect.Error(t, err, "is in use by another process")
}

func TestADirectoryWithOtherFilesIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "notes.tmp"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Start(Config{Dir: dir})
	expect.Error(t, err, "choose a new or empty directory")
}

func TestInvalidTopicsAreRefused(t *testing.T) {
	f := newFixture(t, map[string]int{"a.b": 2})
	expect.Error(t, f.broker.CreateTopic("a.b", 3), "already exists with 2 partitions")
	expect.Error(t, f.broker.CreateTopic("a_b", 1), "only in dots and underscores")
	expect.Error(t, f.broker.CreateTopic("a b", 1), "invalid topic name")
	expect.Error(t, f.broker.CreateTopic("c", 0), "from 1 to 1000")
}

func TestReadingCreatesNoTopic(t *testing.T) {
	f := newFixture(t, nil)
	c := f.client()
	for range 2 {
		if _, err := c.Topic(f.Context(), "t"); !errors.Is(err, ErrNoTopic) {
			t.Errorf("got %v, want ErrNoTopic", err)
		}
	}
}

func TestOldRecordsAreKept(t *testing.T) {
	f := newFixture(t, nil)
	f.must(f.kafka().ProduceSync(f.Context(), &kgo.Record{Topic: "t", Value: []byte("old"), Timestamp: time.Unix(1, 0)}).FirstErr())
	f.broker.cluster.ApplyRetention()
	f.expect("t", "old")
}

// The marker of the aborted record is after the stable offset, so the broker never returns it.
func TestReadEndsAtAnAbortedRecordBeforeAnOpenTransaction(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 1})
	f.produce("t", "a")
	aborted, open := f.begin("a", "aborted"), f.begin("b", "b")
	f.must(aborted.EndTransaction(f.Context(), kgo.TryAbort))
	f.produce("t", "c")
	f.expect("t", "a")
	f.must(open.EndTransaction(f.Context(), kgo.TryCommit))
	f.expect("t", "a", "b", "c")
}

func TestRecordsWithoutKeysReachAllPartitions(t *testing.T) {
	f := newFixture(t, map[string]int{"t": 2})
	f.produce("t", "a", "b", "c")
	f.expect("t", "a", "c", "b")
}

func TestFollowFailsWhenTheBrokerStops(t *testing.T) {
	f := newFixture(t, nil)
	f.produce("t", "a")
	err := f.client().Follow(f.Context(), "t", func([]Record) error {
		f.stop()
		return nil
	})
	if !errors.Is(err, ErrUnreachable) {
		t.Errorf("got %v, want ErrUnreachable", err)
	}
}
