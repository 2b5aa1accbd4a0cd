package kafka

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
)

// inFlight is a chunk of n records that were handed to a client.
func inFlight(t *testing.T, home *chunkPool, p *produceTracker, n int) *chunk {
	t.Helper()
	c := home.get(n)
	s := Sink("t", codec.Int64())
	err := newEncoder(t.Context(), s).batch(c, &s.config, eraseValues(make([]int64, n)), make([]int64, n))
	if err != nil || len(c.records) != n {
		t.Fatalf("%d records, error %v", len(c.records), err)
	}
	c.tracker = p
	c.pending.Store(int64(n))
	return c
}

func by(id int64, epoch int16) *kgo.Record {
	return &kgo.Record{Topic: "t", ProducerID: id, ProducerEpoch: epoch}
}

func TestChunkIsReusedWhenAllItsRecordsHaveAnOutcome(t *testing.T) {
	parallel(t)
	var home chunkPool
	var p produceTracker
	c := inFlight(t, &home, &p, 3)
	c.promise(by(1, 0), nil)
	c.promise(by(1, 0), nil)
	if other := inFlight(t, &home, &p, 3); other == c || len(c.records) != 3 {
		t.Fatal("a chunk was used again before its last record arrived")
	}
	c.promise(by(1, 0), errors.New("refused"))
	if len(c.records) != 0 || len(c.values) != 0 {
		t.Fatalf("got a chunk with %d records", len(c.records))
	}
	for _, r := range c.records[:cap(c.records)] {
		if r.Value != nil || r.Topic != "" {
			t.Fatal("a chunk holds on to records")
		}
	}
	if p.failure() == nil {
		t.Error("the failure of the last record went unnoticed")
	}
}

func TestChunkNotesAChangedIdentity(t *testing.T) {
	parallel(t)
	var home chunkPool
	for name, outcome := range map[string]func(p *produceTracker){
		"within a chunk": func(p *produceTracker) {
			c := inFlight(t, &home, p, 3)
			c.promise(by(1, 0), nil)
			c.promise(by(1, 0), nil)
			c.promise(by(1, 1), nil)
		},
		"from one chunk to the next": func(p *produceTracker) {
			inFlight(t, &home, p, 1).promise(by(1, 0), nil)
			inFlight(t, &home, p, 1).promise(by(2, 0), nil)
		},
	} {
		var strict produceTracker
		outcome(&strict)
		if strict.failure() == nil {
			t.Errorf("%s: not noticed", name)
		}
		lax := produceTracker{identityMayChange: true}
		outcome(&lax)
		if lax.failure() != nil {
			t.Errorf("%s: %v", name, lax.failure())
		}
	}
	var p produceTracker
	inFlight(t, &home, &p, 2).promise(by(7, 3), nil)
	if id, ok := p.producedBy(); !ok || id != (producerIdentity{7, 3}) {
		t.Errorf("produced by %v, %v", id, ok)
	}
}

func TestStringKey(t *testing.T) {
	parallel(t)
	key := StringKey(func(s string) string { return s })
	if string(key("abc")) != "abc" {
		t.Errorf("key %q", key("abc"))
	}
	if k := key(""); k == nil || len(k) != 0 {
		t.Errorf("key %v of an empty string, which is a key", k)
	}
}

func TestChunksInFlightAreBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := chunkPool{limit: 1}
		var p produceTracker
		ctx, cancel := context.WithCancel(t.Context())
		chunks := []*chunk{inFlight(t, &pool, &p, 1), inFlight(t, &pool, &p, 1), inFlight(t, &pool, &p, 1)}
		sent := 0
		go func() {
			for _, c := range chunks {
				pool.markSent(ctx, c)
				sent++
			}
		}()
		wantSent := func(want int, when string) {
			synctest.Wait()
			if sent != want {
				t.Errorf("%d chunks are sent %s, want %d", sent, when, want)
			}
		}
		wantSent(1, "at first")
		chunks[0].promise(by(1, 0), nil)
		wantSent(2, "after an acknowledgment")
		cancel()
		wantSent(3, "after the end of the context")
	})
}

func TestSmallBatchDoesNotOccupyALargeChunk(t *testing.T) {
	parallel(t)
	var pool chunkPool
	var p produceTracker
	pool.put(inFlight(t, &pool, &p, 1000))
	if c := inFlight(t, &pool, &p, 2); cap(c.records) > 8 {
		t.Errorf("two records occupy a chunk for %d", cap(c.records))
	}
}

func TestBytesInFlightFollowTheCPUs(t *testing.T) {
	for _, c := range []struct{ subtasks, cpus, total int }{{1, 64, 8 << 20}, {16, 16, 128 << 20}, {16, 2, 16 << 20}, {64, 2, 16 << 20}, {256, 2, 64 << 20}} {
		if got := c.subtasks * inFlightLimit(c.subtasks, c.cpus); got != c.total {
			t.Errorf("%d subtasks on %d CPUs may have %d bytes in flight, want %d", c.subtasks, c.cpus, got, c.total)
		}
	}
}
