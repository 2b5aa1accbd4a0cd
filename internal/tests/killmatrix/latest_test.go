//go:build unix && (long || killpoints)

package killmatrix

import (
	"testing"
	"time"
)

// TestKillBeforeTheFirstPeriodicCheckpointAfterLatest writes the whole input after the job has resolved Latest. Only
// the early checkpoint keeps the next process from skipping that input.
func TestKillBeforeTheFirstPeriodicCheckpointAfterLatest(t *testing.T) {
	c := newCampaignWithoutInput(t, 1, 2000)
	c.flags = []string{"-latest"}
	// The first periodic checkpoint comes at a random time within the interval. Kafka's transactions must outlast that.
	c.interval = 10 * time.Minute
	p := c.start("")
	if !p.awaitCompleted(t, 1) {
		t.Fatalf("the job has ended\n%s", p.tail())
	}
	c.feed(usualRate)
	c.want(p, p.kill(t), -1)
	all.kills.Add(1)
	c.interval = 100 * time.Millisecond
	c.conclude()
}
