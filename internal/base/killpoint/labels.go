package killpoint

import (
	"slices"
	"strings"
)

// Labels returns all labels, sorted. In a label with a kind, such as "ledger.append.claim", the
// caller supplies the kind at run time.
func Labels() []string {
	labels := slices.Clone(plainLabels)
	for label, kinds := range labelsWithKinds() {
		for _, kind := range kinds {
			labels = append(labels, label+"."+kind)
		}
	}
	slices.Sort(labels)
	return labels
}

// plainLabels are the labels of Reach, in the order in which a process reaches them.
var plainLabels = []string{
	// Recovery.
	"start.begin", "start.claimed", "start.listed", "start.load", "start.chosen", "start.recorded",
	"resolve.begin", "resolve.committed", "resolve.swept",
	"sweep.list", "sweep.listed", "sweep.reread", "sweep.abort", "sweep.aborted",
	"tasks.make", "tasks.start", "tasks.started",
	// The local copy.
	"copy.read", "copy.missed", "copy.written", "copy.sweep",
	// A transaction and its pre-commit.
	"transaction.begin", "transaction.begun", "kafka.open", "kafka.opened", "kafkacopy.marked", "precommit.flush", "precommit.flushed", "precommit.done",
	// A snapshot.
	"snapshot.trigger", "snapshot.write", "snapshot.written", "snapshot.ack",
	"metadata.store", "metadata.stored", "metadata.reread",
	"complete.begin", "complete.notified", "complete.reusable",
	"commit.begin", "commit.send", "commit.sent", "commit.end",
	"delete.begin", "delete.half", "delete.end", "discard.begin", "abandoned.begin", "shared.delete", "shared.sweep",
	"mark.begin", "mark.end",
	// The steps of a commit that only one kind of sink has.
	"writeahead.recorded", "kafkalog.fenced", "kafkalog.produced", "jetstream.staged", "jetstream.committed", "filesink.recorded", "filesink.placed",
	"kafkacopy.confirmed", "kafkacopy.aborted", "kafkacopy.published", "filesink.complete", "filesink.marked",
	// The end of the job.
	"job.ended",
}

// labelsWithKinds returns the labels of ReachKind, ReachFile and Tear, with their kinds. It is a
// function because a map variable would be initialized in every program, which would link the
// labels into builds without the tag.
func labelsWithKinds() map[string][]string {
	records := []string{"claim", "restored", "stopping", "stopped", "accepted-loss"}
	files := []string{"ledger", "metadata", "mark", "data"}
	return map[string][]string{
		"ledger.append":   records,
		"ledger.appended": records,
		"file.torn":       files,
		"file.synced":     files,
		"file.placed":     files,
	}
}

// kindOf returns the kind of the file at a path.
func kindOf(path string) string {
	dir, name := "", path
	if i := strings.LastIndexByte(path, '/'); i >= 0 {
		dir, name = path[:i], path[i+1:]
	}
	switch {
	case strings.HasSuffix(dir, "/ledger"):
		return "ledger"
	case name == "_metadata":
		return "metadata"
	case name == "_committed":
		return "mark"
	}
	return "data"
}
