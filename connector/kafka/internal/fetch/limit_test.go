package fetch

import (
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
)

func TestDecodedBatchesFollowTheBudget(t *testing.T) {
	const budget = 64 << 20
	l := &Limiter{budget: jobcontext.NewFetchBudget(budget, 0)}
	for readers := 1; readers <= 128; readers++ {
		l.budget.Join()
		if got := l.BatchBytes(); got < minBatchBytes || readers*got > budget/batchesPerShare {
			t.Fatalf("each of %d readers decodes %d bytes at a time", readers, got)
		}
	}
}
