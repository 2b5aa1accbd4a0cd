//go:build unix && (long || killpoints)

package killmatrix

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The job dies at each step from the completion of a checkpoint to the end of its commit, and stays
// down until the brokers have aborted its transactions. The two-phase sink loses output that way.
func TestOutagesLongerThanTheTransactionTimeout(t *testing.T) {
	needKillPoints(t)
	needSink(t, kafkaWriteAhead)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 100_000)
		c.transactionTimeout = 2 * time.Second
		admin := kadm.NewClient(connect(t, c.address))
		expired := 0
		for _, b := range killCases() {
			group, _, _ := strings.Cut(b.label, ".")
			if group != "commit" && group != "kafkalog" && group != "writeahead" && b.label != "metadata.stored" || b.nudge == savepointSignal {
				continue
			}
			if !c.runKillCase(b) {
				t.Logf("not reached: %v", b)
				continue
			}
			all.at(b.label)
			down := time.After(c.transactionTimeout)
			if stable, end := c.offsetSums(admin); stable < end {
				expired++
			}
			<-down
			awaitMarkers(t, admin, c.names.numbered)
			awaitMarkers(t, admin, c.names.totals)
		}
		if expired == 0 {
			t.Error("no process has left an open transaction")
		}
		c.conclude()
	})
}

// offsetSums returns the sums of the last stable offsets and of the end offsets of the output.
func (c *campaign) offsetSums(admin *kadm.Client) (stable, end int64) {
	c.Helper()
	sum := func(offsets kadm.ListedOffsets, err error) (n int64) {
		c.Helper()
		if err != nil {
			c.Fatal(err)
		}
		offsets.Each(func(o kadm.ListedOffset) { n += o.Offset })
		return n
	}
	return sum(admin.ListCommittedOffsets(c.Context(), c.names.numbered, c.names.totals)), sum(admin.ListEndOffsets(c.Context(), c.names.numbered, c.names.totals))
}
