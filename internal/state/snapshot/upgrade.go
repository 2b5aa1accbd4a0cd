package snapshot

import (
	"slices"
	"strings"
)

// This file has every test of the release that has written a snapshot. Other code reads the members that upgrade
// fills. What also depends on the job's graph is in upgrade.go of package worker.

// The values are numbers of releases, like Release.
const (
	// firstWithLSM is the first release that writes Operator.LSM.
	firstWithLSM = 9
	// firstWithAllMarkers is the first release in which kafka.ExactlyOnce leaves a trace of its commits.
	firstWithAllMarkers = 10
)

// Legacy describes the behavior of an earlier release that has written a snapshot. It is not stored.
type Legacy struct {
	// Base64Decimals is true if the writer has left the decimals of Debezium in Base64.
	Base64Decimals bool
	// UntracedCommits is true if a sink may have committed output without a marker in its destination.
	UntracedCommits bool
}

// IsNewer reports whether a later release has written the snapshot. Its metadata may be listed and inspected, but
// its state must not be restored or edited: this release skips the members that it does not know.
func (m *Metadata) IsNewer() bool { return isLater(m.Release) }

func isLater(release int) bool { return release > Release }

// upgrade fills the members that the snapshots of earlier releases lack.
func (m *Metadata) upgrade() {
	m.Legacy = Legacy{Base64Decimals: m.precedesDigits(), UntracedCommits: m.Release < firstWithAllMarkers}
	if m.Release < firstWithLSM {
		for i := range m.Operators {
			op := &m.Operators[i]
			op.LSM = op.LSM || len(op.States) > 0 // The backend is unknown.
		}
	}
}

// precedesDigits reports whether 95935b5f or an earlier release has written the state. These releases record no
// number. The stored version is the last resort, because a job that is built with a checkout of Weir does not know
// the commit.
func (m *Metadata) precedesDigits() bool {
	for _, op := range m.Operators {
		isTable := op.Kind == "table" || op.Kind == "table-rows"
		if isTable && len(op.Subtasks) > 0 {
			return !slices.ContainsFunc(op.Subtasks[0].Lists, func(l ListState) bool { return l.Name == "count" })
		}
	}
	lacksHome := m.Kind != Savepoint && m.Home == ""
	return lacksHome || strings.Contains(m.Weir, "95935b5f")
}
