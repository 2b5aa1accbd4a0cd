//go:build unix && (long || killpoints)

package killmatrix

import (
	"errors"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/twophase"
)

// The job dies at each step from a pre-commit to the end of its commit, and of the recovery that publishes copies. It
// stays down until the brokers have aborted its transactions. A sink with TwoPhase loses output that way.
func TestOutagesLongerThanTheTransactionTimeout(t *testing.T) {
	needKillPoints(t)
	needSink(t, kafkaExactlyOnce, kafkaWriteAhead)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 100_000)
		c.transactionTimeout = 2 * time.Second
		admin := kadm.NewClient(connect(t, c.address))
		expired := 0
		for _, b := range killCases() {
			group, _, _ := strings.Cut(b.label, ".")
			inCommit := slices.Contains([]string{"commit", "kafkacopy", "kafkalog", "writeahead"}, group) || b.label == "metadata.stored"
			if !inCommit || b.nudge == savepointSignal {
				continue
			}
			if !c.runKillCase(b) {
				t.Logf("not reached: %v", b)
				continue
			}
			all.at(b.label)
			if stable, end := c.offsetSums(admin); stable < end {
				expired++
			}
			awaitMarkers(t, admin, c.names.numbered)
			awaitMarkers(t, admin, c.names.totals)
		}
		if expired == 0 {
			t.Error("no process has left an open transaction")
		}
		c.conclude()
	})
}

// republishPoint reports whether a label is reached only by a recovery that publishes the copies of transactions.
func republishPoint(label string) bool {
	publishes := label == "kafkacopy.aborted" || label == "kafkacopy.published" || strings.HasPrefix(label, "kafkalog.")
	return publishes && *sinkName == kafkaExactlyOnce
}

// leaveAbortedTransactions leaves a completed checkpoint whose transactions are aborted.
func (c *campaign) leaveAbortedTransactions() {
	c.Helper()
	c.killAt("commit.begin,2", 0)
	tool := kafka.NewTransactions(kafka.Brokers(strings.Split(c.address, ",")...))
	defer tool.Close()
	open, err := tool.List(c.Context(), false, func(prefix string, _ twophase.Name) bool {
		return prefix == c.names.numbered || prefix == c.names.totals
	})
	for _, l := range open {
		err = errors.Join(err, tool.Abort(c.Context(), l.Transaction))
	}
	if err != nil {
		c.Fatal(err)
	}
}

var release = flag.String("release", "", "the test binary of this package, with kill points, from the newest release")

// The newest release dies with pending transactions or an unpublished log, and the checkout resumes.
func TestReleaseIsKilledBeforeItsCommit(t *testing.T) {
	needKillPoints(t)
	if *release == "" {
		t.Skip("needs -release PROGRAM")
	}
	for _, point := range []string{"metadata.stored,3", "commit.sent,3"} {
		t.Run(point, func(t *testing.T) {
			c := newCampaign(t, *seed, 10_000)
			c.program = *release
			if !c.killAt(point, 0) {
				t.Fatal("the release has not reached the point")
			}
			c.program = os.Args[0]
			c.killAtRandom()
			c.conclude()
		})
	}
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
