package connectortest

import (
	"testing"

	"github.com/weirstream/weir/connector"
)

// testIdle asks each reader about each of its splits after every step, with batches
// of one record, so that most records are fetched long before they are emitted. The
// input does not change, so no record may follow a confirmation.
func testIdle[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	for _, parallelism := range []int{1, 3} {
		r := s.start(t, parallelism, nil, 1)
		confirmed, checked := map[string]bool{}, 0
		r.must(r.Until(r.ctx, func() bool {
			for _, e := range r.records[checked:] {
				if confirmed[e.Split] {
					t.Fatalf("reader %d confirmed with CaughtUp that split %s had nothing to read, and then emitted its record %s: the split would become idle, and the record late",
						e.Subtask, e.Split, s.Key(e.Value))
				}
			}
			checked = len(r.records)
			for subtask := range parallelism {
				for _, split := range r.splits(subtask) {
					if at, ok := connector.CaughtUp(r.Reader(subtask), split); ok && !at.IsZero() {
						confirmed[split] = true
					}
				}
			}
			return r.Ended()
		}))
		r.wantAll(r.records, "while calling CaughtUp")
		r.close()
	}
}
