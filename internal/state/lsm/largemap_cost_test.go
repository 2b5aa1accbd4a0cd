package lsm

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage/mem"
)

// storeWithMap returns a store in which key 0 has a map of n entries, after a checkpoint.
func storeWithMap(t testing.TB, b mapBackend, n int) *mapStore {
	j := &mapJob{t: t, blobs: mem.New()}
	s := j.open(b, keygroup.Range{First: 0, Last: mapGroups - 1}, nil)
	t.Cleanup(s.close)
	eachKey(s.Store, 0, 1, func(int64) {
		for i := range n {
			j.check(s.names.Put(strconv.Itoa(i), int64(i)))
		}
	})
	s.checkpoint()
	return s
}

func (s *mapStore) changeEntry(i int) {
	eachKey(s.Store, 0, 1, func(int64) { s.job.check(s.names.Put(strconv.Itoa(i), -1)) })
}

// A checkpoint after a change of one entry stores a few bytes, apart from Pebble's manifest.
func TestCheckpointBytesFollowTheChange(t *testing.T) {
	for _, b := range []mapBackend{heapDeltas, cachedMaps} {
		for _, n := range []int{10_000, 200_000} {
			s, most := storeWithMap(t, b, n), int64(0)
			for i := range 20 {
				s.changeEntry(i)
				if i%10 == 9 {
					for range 5 { // the key becomes cold
						most = max(most, s.checkpoint().bytes)
					}
				}
				most = max(most, s.checkpoint().bytes)
			}
			t.Logf("%s, %d entries: at most %d bytes", b.name, n, most)
			if most > 4<<10 {
				t.Errorf("%s, %d entries: a checkpoint stores %d bytes", b.name, n, most)
			}
		}
	}
}

func TestEvictionBytesFollowTheChange(t *testing.T) {
	for _, n := range []int{10_000, 200_000} {
		s := storeWithMap(t, evictedMaps, n)
		for i := range 2 { // the second change follows a load from the tier
			s.checkpoint()
			s.changeEntry(i)
			written := s.tier.Elements().Uncommitted()
			eachKey(s.Store, 1, 1000, func(int64) { s.job.check(s.n.Set(1)) })
			written += s.tier.evicted.bytes
			if written == 0 || written > 64 {
				t.Errorf("%d entries: a change and the eviction write %d bytes", n, written)
			}
		}
	}
}

// BenchmarkLargeMapCheckpoint changes one entry of a large map and takes a checkpoint. The metric
// stored-B/op includes the rewrites of the map by folding, by compaction and for a new base.
func BenchmarkLargeMapCheckpoint(b *testing.B) {
	for _, backend := range []mapBackend{heapDeltas, cachedMaps} {
		for _, n := range []int{10_000, 200_000} {
			b.Run(fmt.Sprintf("%s/%d", backend.name, n), func(b *testing.B) {
				s := storeWithMap(b, backend, n)
				i := 0
				bytes := int64(0)
				for b.Loop() {
					i++
					s.changeEntry(i * 7919 % n)
					bytes += s.checkpoint().bytes
				}
				b.ReportMetric(float64(bytes)/float64(i), "stored-B/op")
			})
		}
	}
}
