package kafka

import (
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// tableReader is the part of a reader that only a table needs. It gives the table the origins of the records and the
// ends of a reload, and keeps each tableSplit current. The methods that a reader always calls accept nil.
type tableReader struct {
	// wake is that of the reader's context.
	wake  func()
	probe *probe
	// batch is nil unless the reader belongs to table.From.
	batch *jobcontext.RowBatch
	// reloading has the splits whose reloads have not ended. It belongs to the reader's goroutine.
	reloading []*tablePartition

	// mu guards the following fields and the partitions, which the probe's goroutine checks. It precedes probe.mu.
	mu         sync.Mutex
	partitions map[string]*tablePartition
	policies   map[string]cleanupPolicy
	// failure ends the attempt, so that the next one reloads the table.
	failure error
}

// tablePartition is a split at its emitted position.
type tablePartition struct {
	Split
	// origin is jobcontext.RowBatch.Split.
	origin uint32
	// The reload ends at reloadEnd, which was reloadRest offsets ahead when it was set; see endsReload.
	reloadEnd, reloadRest int64
	// removed is true once the split has finished.
	removed bool

	// goal is the next end that makes the split current. wasCurrent is true once it has reached one.
	goal       endSample
	wasCurrent bool
	// doubtful is true if the table may have missed a tombstone. The tableSplit then stays as it is.
	doubtful bool
}

func newTableReader(p *probe, wake func()) *tableReader {
	p.table = &tableReader{
		wake: wake, probe: p, batch: jobcontext.From(p.meter.Context()).Rows,
		partitions: map[string]*tablePartition{}, policies: map[string]cleanupPolicy{},
	}
	return p.table
}

func (t *tableReader) add(s Split) {
	if t == nil {
		return
	}
	now := time.Now()
	if s.table.currentAt == unread || s.table.currentAt == unknownTime {
		s.table.currentAt, s.table.checkedTo = now.UnixMilli(), s.Next
	}
	p := &tablePartition{Split: s, origin: originOf(s), reloadRest: math.MaxInt64, goal: endSample{unknownOffset, now}}
	if s.table.reload != noReload {
		t.reloading = append(t.reloading, p)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[s.SplitID()] = p
}

// originOf returns a number that is stored with the rows of a partition. The partitions of a topic never share one.
func originOf(s Split) uint32 {
	const nonZero = 1 << 31
	return (crc32.ChecksumIEEE([]byte(s.Topic)) + uint32(s.Partition)) | nonZero
}

func (t *tableReader) remove(id string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[id].removed = true
	delete(t.partitions, id)
}

func (t *tableReader) moved(id string, next int64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[id].Next = next
}

func (t *tableReader) notePolicies(policies map[string]cleanupPolicy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.Copy(t.policies, policies)
}

func (t *tableReader) isReloading() bool { return t != nil && len(t.reloading) > 0 }

// describe is emitted.Context.Emitting.
func (t *tableReader) describe(id string, ends []int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.partitions[id]
	t.batch.Split, t.batch.RepeatedAs = p.origin, p.table.reload
	t.batch.Repeated, _ = slices.BinarySearch(ends, p.table.repeatsTo+1)
}

// afterPoll ends the reloads that are complete.
func (t *tableReader) afterPoll(status connector.Status) (connector.Status, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reloading = slices.DeleteFunc(t.reloading, func(p *tablePartition) bool {
		if !p.removed && !t.endsReload(p) {
			return false
		}
		t.batch.Ended++
		t.batch.Reloading = int(p.table.reloading)
		p.Split = p.withoutReload()
		status = connector.More
		return true
	})
	return status, t.failure
}

// endsReload reports whether the table has received a record for each row of a partition. Compaction may replace an
// unread record by one after the first end, so the end moves on for as long as the reader gains on it.
func (t *tableReader) endsReload(p *tablePartition) bool {
	passed := t.probe.passed(p.Split)
	if passed < p.reloadEnd || t.probe.backlogOf(p.Split) != 0 {
		return false
	}
	readable := t.probe.readableOf(p.partition())
	rest := readable - passed
	if rest <= 0 || rest > p.reloadRest/2 {
		return true
	}
	p.reloadEnd, p.reloadRest = readable, rest
	return false
}

// complete gives the splits of a snapshot their current tableSplit.
func (t *tableReader) complete(splits []Split) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for i, s := range splits {
		p := t.partitions[s.SplitID()]
		t.advance(p, now)
		splits[i].table = p.table
	}
}
