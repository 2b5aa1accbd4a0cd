package graph

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Rows is whether and how an operator emits the rows of a table. Their consumers accept repeated rows.
type Rows uint8

const (
	// NoRows is the default.
	NoRows Rows = iota
	// DerivedRows is an operator that repeats its rows when its inputs repeat theirs.
	DerivedRows
	// StoredRows is an operator that repeats its rows from its state; see stage.Restore.RepeatRows.
	StoredRows
)

// RowStorage is what a restore needs to decide whether results can be computed again from stored rows.
type RowStorage struct {
	// LossIn has a function for the name of each state with rows. It judges a snapshot that lacks
	// snapshot.Operator.Table by the stored format.
	LossIn map[string]func(codec.Format) snapshot.RowLoss
	// HasTime is true if the rows contain a time, whose zone such a snapshot lacks.
	HasTime bool
	// Omits is true if storing a row can lose a part of it.
	Omits bool
	// Reloadable is empty unless the operator has one source, which can deliver all rows again as a part of its
	// initial load. It is the name of the table in jobcontext.Values.Reload.
	Reloadable string
	// Replayable is true if the operator has one source, which may be able to repeat its records. Only a new field makes
	// a restore ask for that, because the source cannot see the stored fields.
	Replayable bool
}

// TableInputs returns the nearest operators with state whose rows the node stores.
func (n *Node) TableInputs() (inputs []*Node) {
	for _, e := range n.Inputs {
		if from := e.From; n.Stateful && from.Rows != NoRows {
			for !from.Stateful {
				from = from.Inputs[0].From
			}
			inputs = append(inputs, from)
		}
	}
	return inputs
}

// BeginsTable reports whether the operator stores the source rows from which other tables follow.
func (n *Node) BeginsTable() bool { return n.Rows == StoredRows && len(n.TableInputs()) == 0 }

const (
	versionPrefix = "version "
	flagsPrefix   = " flags "
)

// SetRevision sets the Revision of an operator that has TableInputs. The revision lists the versions of the
// operator and of the tables from which it is derived. If there are none, it has the checksums of the executable
// and of the job's flags.
func (n *Node) SetRevision(executable func() string, flags string) {
	if len(n.TableInputs()) == 0 {
		return
	}
	var versions []string
	seen, listed := map[*Node]bool{}, map[*int]bool{nil: true}
	var visit func(*Node)
	visit = func(n *Node) {
		seen[n] = true
		for _, e := range n.Inputs {
			if e.From.Rows != NoRows && !seen[e.From] {
				visit(e.From)
			}
		}
		if !listed[n.Version] {
			listed[n.Version], versions = true, append(versions, strconv.Itoa(*n.Version))
		}
	}
	visit(n)
	if versions == nil {
		n.Revision = "executable " + executable() + flagsPrefix + flags
	} else {
		n.Revision = versionPrefix + strings.Join(versions, "+")
	}
}

// IsVersion reports whether a Revision consists of versions that the job states.
func IsVersion(revision string) bool { return strings.HasPrefix(revision, versionPrefix) }

// SameExecutable reports whether two revisions without versions differ at most in their flags.
func SameExecutable(a, b string) bool {
	a, _, _ = strings.Cut(a, flagsPrefix)
	b, _, _ = strings.Cut(b, flagsPrefix)
	return a == b
}
