//go:build unix && (long || killpoints)

package killmatrix

import (
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/base/killpoint"
)

// killCase is one way to kill the job.
type killCase struct {
	label string
	count int
	nudge syscall.Signal
}

func (b killCase) String() string {
	s := fmt.Sprintf("%s,%d", b.label, b.count)
	if b.nudge != 0 {
		s += " by " + b.nudge.String()
	}
	return s
}

// discardPoint is reached when a checkpoint in progress is aborted. To get there, the process is
// paused during a checkpoint and canceled before it resumes.
const discardPoint = "discard.begin"

// operatorKind is the kind of ledger record that is written only when an operator accepts a loss.
// These jobs lose nothing.
const operatorKind = "accepted-loss"

// sharedPoint reports whether a label is reached only by jobs whose checkpoints share files, that
// is, jobs with state on disk.
func sharedPoint(label string) bool { return strings.HasPrefix(label, "shared.") }

// copyPoint reports whether a label is reached only with a local copy. TestLocalCopy covers these labels.
func copyPoint(label string) bool { return strings.HasPrefix(label, "copy.") }

// needed are the labels at which a process must have been killed.
func needed() []string {
	return slices.DeleteFunc(killpoint.Labels(), func(l string) bool {
		return strings.HasSuffix(l, "."+operatorKind) || sharedPoint(l) && !*onDisk || copyPoint(l) || !reachable(l)
	})
}

// killCases covers all labels, at several counts if a process reaches a label more than once.
func killCases() (all []killCase) {
	add := func(label string, nudge syscall.Signal, counts ...int) {
		for _, n := range counts {
			all = append(all, killCase{label, n, nudge})
		}
	}
	for _, label := range killpoint.Labels() {
		group, kind := label[:strings.IndexByte(label, '.')], label[strings.LastIndexByte(label, '.')+1:]
		switch {
		case label == discardPoint, kind == operatorKind, sharedPoint(label) && !*onDisk,
			copyPoint(label), !reachable(label):
		case group == "file" && kind == "ledger":
			add(label, 0, 1, 2)             // claim, restored
			add(label, suspendSignal, 3, 4) // stopping, stopped
			add(label, stopSignal, 3)
		case kind == "stopping", kind == "stopped", label == "job.ended":
			add(label, suspendSignal, 1)
			add(label, stopSignal, 1)
		case group == "mark", kind == "mark":
			add(label, suspendSignal, 1)
			add(label, stopSignal, 1)
			add(label, savepointSignal, 1)
		case group == "start", group == "resolve", group == "tasks", group == "ledger", group == "abandoned", label == "shared.sweep":
			add(label, 0, 1)
		case republishPoint(label), group == "sweep", group == "delete", label == "shared.delete":
			add(label, 0, 1, 2)
		default:
			add(label, 0, 1, 2, 5)
		}
		switch {
		case group == "metadata", kind == "metadata":
			add(label, savepointSignal, 2, 3)
			add(label, suspendSignal, 2)
			add(label, stopSignal, 2)
		case group == "complete":
			add(label, suspendSignal, 2)
		case group == "commit":
			add(label, suspendSignal, 2, 3)
		}
	}
	return all
}

// runKillCase kills the job as a killCase describes.
func (c *campaign) runKillCase(b killCase) (reached bool) {
	c.Helper()
	return c.retryUntilReached(func() bool {
		c.prepareFor(b.label)
		return c.killAt(fmt.Sprintf("%s,%d", b.label, b.count), b.nudge)
	})
}

// prepareFor leaves what the next process needs to reach a label.
func (c *campaign) prepareFor(label string) {
	c.Helper()
	switch {
	case republishPoint(label):
		c.leaveAbortedTransactions()
	case label == "abandoned.begin":
		// A checkpoint whose data files are all shared leaves no directory if it is interrupted. The final checkpoint of a
		// stop also has a commit marker, which an interrupted deletion leaves.
		c.halt(1, suspendSignal, exitStopped)
		c.killAt("delete.half,1", 0)
	}
}

// retryUntilReached starts the job until it reaches a point, at most six times. Recovery reaches
// some points only if it finds something to clean up, so a process before it is killed to leave
// that behind.
func (c *campaign) retryUntilReached(comes func() bool) (reached bool) {
	c.Helper()
	for try := range 6 {
		if try > 0 {
			before := []string{"metadata.store,2", "metadata.stored,2", "precommit.flush,3"}[try%3]
			c.killAt(before, 0)
		}
		if comes() {
			return true
		}
	}
	return false
}

// killAtDiscard kills the job while it aborts a checkpoint.
func (c *campaign) killAtDiscard() (reached bool) {
	c.Helper()
	for range 20 {
		p := c.start("snapshot.ack,2,stop;" + discardPoint + ",1")
		if e := p.await(c.T, "paused"); e.kind == "exited" {
			c.want(p, e, -1)
		}
		p.signal(cancelSignal)
		p.signal(syscall.SIGCONT)
		e := p.await(c.T, "exited")
		if e.code() == -1 {
			all.kills.Add(1)
			return true
		}
		c.want(p, e, exitCanceled)
	}
	return false
}

// pauses lists the points at which a process is paused and then fenced by a new attempt. An entry
// without a label pauses at a random moment.
func pauses() []killCase {
	all := make([]killCase, 4)
	for label, counts := range map[string][]int{
		"start.begin": {1}, "ledger.append.claim": {1}, "start.claimed": {1}, "start.listed": {1}, "start.chosen": {1},
		"ledger.append.restored": {1}, "start.recorded": {1}, "resolve.committed": {1}, "sweep.list": {1}, "sweep.listed": {1}, "sweep.reread": {2},
		"tasks.make": {1}, "tasks.start": {1}, "transaction.begun": {1, 3},
		"precommit.flush": {2}, "precommit.flushed": {3}, "precommit.done": {2}, "snapshot.written": {3},
		"metadata.store": {1, 3}, "file.torn.metadata": {2}, "file.synced.metadata": {2}, "file.placed.metadata": {2},
		"metadata.stored": {2}, "metadata.reread": {2}, "complete.begin": {3}, "complete.notified": {2}, "complete.reusable": {3},
		"commit.begin": {2}, "commit.send": {2}, "commit.sent": {2}, "commit.end": {2}, "writeahead.recorded": {2},
		"kafkalog.fenced": {1}, "kafkalog.produced": {1, 3}, "jetstream.staged": {1, 3}, "jetstream.committed": {2},
		"filesink.recorded": {2}, "filesink.placed": {2}, "delete.begin": {2}, "delete.half": {1},
		"filesink.complete": {1}, "filesink.marked": {1},
		"kafkacopy.marked": {2}, "kafkacopy.confirmed": {2}, "kafkacopy.aborted": {1}, "kafkacopy.published": {1},
	} {
		for _, n := range counts {
			all = append(all, killCase{label: label, count: n})
		}
	}
	for _, label := range []string{
		"metadata.store", "metadata.stored", "ledger.append.stopping", "ledger.appended.stopping", "commit.send", "commit.end",
		"mark.begin", "mark.end", "ledger.append.stopped", "ledger.appended.stopped", "job.ended",
	} {
		n := 1
		if label == "commit.send" || label == "commit.end" {
			n = 3
		}
		all = append(all, killCase{label, n, suspendSignal})
	}
	slices.SortFunc(all, func(a, b killCase) int { return strings.Compare(a.String(), b.String()) })
	return all
}
