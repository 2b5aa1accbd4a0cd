package tables

import (
	"cmp"
	"errors"
	"math"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/tableinputs"
	"github.com/weirstream/weir/state"
)

// This file holds what the keyed operators of tables share.

// logic is the part in which the operators differ.
type logic interface {
	// bind declares the states in k.Registry, and sets the receivers and the hooks of k.
	bind(k *keyed)
}

// keyed is a keyed operator of a table.
type keyed struct {
	operator.Keyed
	logic logic
	node  *graph.Node
	count rowCount
	// member is nil unless the operator shares its store; see sharing.go.
	member *operator.Member
	// owesRows is true until the operator has emitted all its rows after a restore, and deferring if it emits no
	// results until then; see repeat.go.
	owesRows, deferring bool
	// pruning is true while restored rows are marked, and apply handles a change; see rebuild.go.
	pruning bool
	apply   func(c change, hash uint32) error
	// out and marksInsertions are set for the operators of addTable.
	out             output
	marksInsertions bool

	// The logic sets the following fields if it needs them.

	// repeatRow emits the rows of the current key, and deletes those that other functions may have given it.
	repeatRow func(key erased.Ref) error
	// relay emits the results of a partial row as partial rows, and changes no state.
	relay func(in change) error
	// open runs after the state is restored. The other hooks run before those methods of keyed.
	open, flush, prepareSnapshot, endInput func() error
	snapshot                               func()
	// isSource is true if the input is a stream. The stage then begins with the final watermark, so that a
	// table holds back no event time whatever the watermarks of its input are.
	isSource bool
	// lacksReload is true until the end of a reload that the source may be unable to make. If the load ends first, the
	// operator repeats its stored rows instead.
	lacksReload bool
	// pairs is used only by joins; see countPairs.
	pairs operator.Pairs
}

func (k *keyed) DeclareStates(r *state.Registry) (operator.States, error) {
	k.logic.bind(k)
	declareInputs(&k.Unkeyed, k.node)
	k.count.declare(k)
	states := operator.RegistryStates(r)
	states.Dense = true
	return states, nil
}

// declareInputs declares the list with which a restore detects other inputs.
func declareInputs(u *operator.Unkeyed, n *graph.Node) {
	ids := state.OperatorListIn[string](u.Registry, tableinputs.Name)
	if u.Context != nil {
		for _, in := range n.TableInputs() {
			ids.Add(in.ID)
		}
	}
}

func runHook(hook func() error) error {
	if hook == nil {
		return nil
	}
	return hook()
}

func (k *keyed) Open(c *stage.Context) error {
	k.owesRows = c.Restore != nil && c.Restore.RepeatRows || c.Table.Reloads
	k.deferring = k.owesRows && !c.Table.Keeps
	if c.Table.Rebuilds {
		c.Restore = withoutState(*c.Restore)
	}
	if err := k.openStore(c); err != nil {
		return err
	}
	if err := k.count.restore(k); err != nil {
		return k.Fail(err)
	}
	if err := runHook(k.open); err != nil {
		return err
	}
	return k.markRestoredRows()
}

// countPairs is the hook open of a join. Each row meets its partner as soon as both have arrived.
func (k *keyed) countPairs() error {
	k.CountLookups(&k.pairs, 0)
	return nil
}

// Overdue implements stage.Interruptible.
func (k *keyed) Overdue() (int64, bool) {
	if k.isSource {
		return math.MaxInt64, true
	}
	return k.Keyed.Overdue()
}

func (k *keyed) Flush() error {
	if err := runHook(k.flush); err != nil {
		return err
	}
	if k.isSource {
		if err := k.repeatUnlessReloading(); err != nil {
			return err
		}
	}
	k.count.publish(k.Context.Metrics)
	return k.Keyed.Flush()
}

var errUnaligned = errors.New("a table cannot be restored correctly from a checkpoint in at-least-once mode; use the mode EXACTLY_ONCE, which is the default")

func requireAligned(o *operator.Base, b *stage.Barrier) error {
	if b.AtLeastOnce {
		return o.Fail(connector.Fatal(errUnaligned))
	}
	return nil
}

func (k *keyed) PrepareSnapshot(b *stage.Barrier) error {
	if err := requireAligned(&k.Base, b); err != nil {
		return err
	}
	if err := k.repeatUnlessReloading(); err != nil {
		return err
	}
	return runHook(k.prepareSnapshot)
}

func (k *keyed) Snapshot(b *stage.Barrier) (stage.Part, error) {
	k.count.save()
	if k.snapshot != nil {
		k.snapshot()
	}
	k.Context.Table.Stored.Pending = k.deferring && k.repeatRow != nil
	lists, err := (*cell.Registry)(k.Registry).SnapshotLists()
	if err != nil {
		return stage.Part{}, k.Fail(err)
	}
	part, err := k.freezeStore(b)
	part.Lists = lists
	return part, err
}

func (k *keyed) EndInput() error {
	if err := k.repeatUnlessReloading(); err != nil {
		return err
	}
	return cmp.Or(runHook(k.endInput), k.Keyed.EndInput())
}

// loop returns the record loop of one input.
//
//go:noinline
func (k *keyed) loop(handle func(key erased.Ref, hash uint32, record erased.Ref) error) func(*stage.Rows) error {
	return func(rows *stage.Rows) error {
		if err := k.BeginBatch(rows, rows.Times); err != nil {
			return err
		}
		k.ShowRecords(rows)
		for i, hash := range rows.Hashes {
			k.Tick(i)
			k.Seek(i)
			k.count.subtract()
			if err := handle(rows.Key(i), hash, rows.Val(i)); err != nil {
				return k.FailKey(err)
			}
			k.count.add()
		}
		k.EndBatch()
		k.Context.Current.Index = stage.NoRecord
		return k.Main.Err()
	}
}

// changes is loop for the changes of a table.
//
//go:noinline
func (k *keyed) changes(t *Type, handle func(c change, hash uint32) error) func(*stage.Rows) error {
	k.apply = handle
	return k.loop(func(_ erased.Ref, hash uint32, row erased.Ref) error {
		switch {
		case k.pruning:
			return k.applyWhilePruning(t.read(row), hash)
		case !t.isPartial(row) || !k.Context.Table.Keeps:
			return handle(t.read(row), hash)
		case k.relay != nil && k.Context.Restore.RepeatRows:
			return k.relay(t.read(row))
		}
		return nil
	})
}

// counted keeps the number of rows for a function of EachKey or VisitKeys that adds or removes rows.
func (k *keyed) counted(visit func(key erased.Ref) error) func(key erased.Ref) error {
	return func(key erased.Ref) error {
		k.count.subtract()
		err := visit(key)
		if err == nil {
			k.count.add()
		}
		return err
	}
}
