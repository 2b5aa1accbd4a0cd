package kafka

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/connector/writeahead"
)

// Kafka aborts a transaction that is not committed within its timeout, even if a completed checkpoint lists it. A
// sink with ExactlyOnce therefore keeps a copy of each transaction until Kafka has committed it:
//
//   - Each subtask appends its records to a log in the checkpoint storage, and ends each transaction with a marker
//     that says how far that log is published (copy_writer.go). The log normally takes the batches that the client has
//     compressed for Kafka (copy_collector.go).
//   - The committer commits checkpoint by checkpoint, and deletes the copies of confirmed transactions. It commits
//     nothing after a transaction that Kafka does not confirm, because a later marker would pass its records
//     (copy_commit.go).
//   - Recovery ends the remaining transactions, and publishes what each subtask's marker has not passed
//     (copy_republish.go). Unless the coordinator confirms the commit, the marker decides, because the coordinator
//     forgets an outcome after a week.
//
// A marker is in the same transaction as the records that it passes, also when a copy is published. After a crash
// during recovery, the next recovery reads the marker, and so continues with the first segment that is not committed.
//
// sink_committer.go lists the steps of a commit, and docs/internals/format/kafka-write-ahead.md specifies the formats.

// txnCopy locates the copy of a transaction and its marker.
type txnCopy struct {
	markerTopic string
	// previous is the marker of the subtask's preceding transaction in the same attempt, or 0.
	previous writeahead.Marker
	log      segmentlog.Part
}

// markerAfter returns the marker that follows so many of the copy's segments.
func (c *txnCopy) markerAfter(segments int) writeahead.Marker {
	return writeahead.Marker(segmentlog.Position(c.log.Checkpoint, segments))
}

// marker returns the marker with which the transaction ends.
func (c *txnCopy) marker() writeahead.Marker { return c.markerAfter(len(c.log.Segments)) }

// published returns the number of the copy's segments that a marker has passed.
func (c *txnCopy) published(m writeahead.Marker) int {
	return int(min(max(m, c.markerAfter(0)), c.marker()) - c.markerAfter(0))
}

// subtaskKey is the key of the markers of one subtask of a sink with ExactlyOnce.
type subtaskKey struct {
	sink    writeahead.Key
	subtask int
}

// String returns "lineage.sink.subtask". The dots of a sink's id are escaped, so no write-ahead sink has this key.
// The key has no attempt: each attempt continues after the ids of all published checkpoints, so the marker only grows.
func (k subtaskKey) String() string { return k.sink.String() + "." + strconv.Itoa(k.subtask) }

// writtenBy returns the prefix of the sink that has written the transaction, and the key of its subtask. Neither
// depends on the job's present code or parallelism.
func (t Transaction) writtenBy() (prefix string, key subtaskKey) {
	_, name, _ := ParseTransactionalID(t.ID)
	key = subtaskKey{writeahead.Key{Lineage: name.Lineage, Operator: name.Operator}, name.Subtask}
	return strings.TrimSuffix(t.ID, "."+name.String()), key
}
