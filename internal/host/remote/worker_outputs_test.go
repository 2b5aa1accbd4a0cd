package remote

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
)

// sizedBatch is a batch of records with size bytes each, and its own codec.
type sizedBatch struct {
	stage.Batch
	stage.BatchCodec
	records, size int
}

func (b sizedBatch) Len() int { return b.records }
func (sizedBatch) Recycle()   {}

func (b sizedBatch) Append(dst []byte, _ stage.Batch) ([]byte, error) {
	return append(dst, make([]byte, b.records*b.size)...), nil
}

func TestBatchesShrinkForLargeRecords(t *testing.T) {
	for size, want := range map[int]int{1000: 1048, 100_000: 10, 2 << 20: 1} {
		b := sizedBatch{records: 4, size: size}
		c := &channel{outputs: &outputs{}, codec: b, limit: new(minCapacity)}
		c.allowance.apply(grant{Window: unlimited, Batch: unlimited}, time.Second)
		if _, err := c.encode(stage.Element{Kind: stage.Data, Batch: b}); err != nil || c.BatchLimit() != want {
			t.Errorf("records of %d bytes: the limit is %d, want %d; %v", size, c.BatchLimit(), want, err)
		}
	}
}
