//go:build unix && (long || killpoints)

package killmatrix

import (
	"flag"
	"slices"
	"strings"
	"testing"
)

var sinkName = flag.String("sink", kafkaExactlyOnce, "the sinks of the job; docs/internals/kill-matrix.md lists them")

// The values of -sink.
const (
	kafkaExactlyOnce   = "kafka"
	kafkaTwoPhase      = "kafka-two-phase"
	kafkaWriteAhead    = "kafka-write-ahead"
	postgresWriteAhead = "postgres-write-ahead"
	postgresTwoPhase   = "postgres-two-phase"
	postgresMulti      = "postgres-multi"
	postgresUpsert     = "postgres-upsert"
	localFiles         = "files"
	s3Files            = "files-s3"
	jetStream          = "jetstream"
	jetStreamCluster   = "jetstream-cluster"
)

// sinkKind describes one value of -sink.
type sinkKind struct {
	// create creates the empty destination of a campaign.
	create func(*campaign) output
	// points are the prefixes of the labels in sinkPoints that the sink reaches.
	points []string
}

// sinkPoints are the prefixes of the labels that depend on the kind of sink.
var sinkPoints = []string{"transaction.", "precommit.", "commit.", "sweep.", "kafka.", "kafkacopy.", "kafkalog.", "jetstream.", "writeahead.", "filesink."}

var (
	twoPhasePoints   = []string{"transaction.", "precommit.", "commit.", "sweep."}
	writeAheadPoints = []string{"precommit.", "commit.", "sweep.", "writeahead."}
)

var sinkKinds = map[string]sinkKind{
	kafkaExactlyOnce:   {newTopicOutput, append([]string{"kafka.", "kafkacopy.", "kafkalog."}, twoPhasePoints...)},
	kafkaTwoPhase:      {newTopicOutput, append([]string{"kafka."}, twoPhasePoints...)},
	kafkaWriteAhead:    {newTopicOutput, append([]string{"kafkalog."}, writeAheadPoints...)},
	postgresWriteAhead: {newTableOutput, writeAheadPoints},
	postgresTwoPhase:   {newTableOutput, twoPhasePoints},
	postgresMulti:      {newTableOutput, writeAheadPoints},
	postgresUpsert:     {newTableOutput, nil},
	jetStream:          {newStreams, append([]string{"jetstream."}, writeAheadPoints...)},
	jetStreamCluster:   {newStreams, append([]string{"jetstream."}, writeAheadPoints...)},
	localFiles:         {newLocalFileOutput, append([]string{"filesink."}, twoPhasePoints...)},
	s3Files:            {newS3FileOutput, append([]string{"filesink."}, twoPhasePoints...)},
}

// reachable reports whether a job with the sinks of -sink can reach a label.
func reachable(label string) bool {
	matches := func(prefix string) bool { return strings.HasPrefix(label, prefix) }
	return !slices.ContainsFunc(sinkPoints, matches) || slices.ContainsFunc(sinkKinds[*sinkName].points, matches)
}

// needSink skips a test unless -sink is one of the names.
func needSink(t *testing.T, names ...string) {
	t.Helper()
	if !slices.Contains(names, *sinkName) {
		t.Skipf("needs -sink %s", strings.Join(names, " or "))
	}
}

// output is the destination of a campaign's two sinks. It uses no Weir code to read them.
type output interface {
	// target returns the value of the job's flag -target.
	target() string
	// observe is called before each process starts, and may remember what is visible.
	observe()
	// read returns all visible records. It fails the test if uncommitted output is left.
	read() ([]numbered, []total)
}

// topicOutput is a pair of Kafka topics.
type topicOutput struct{ *campaign }

func newTopicOutput(c *campaign) output { return topicOutput{c} }

func (topicOutput) target() string { return "" }
func (topicOutput) observe()       {}

func (o topicOutput) read() ([]numbered, []total) {
	o.Helper()
	return committed[numbered](o.T, o.address, o.names.numbered), committed[total](o.T, o.address, o.names.totals)
}
