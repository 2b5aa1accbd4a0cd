package worker

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// listReader returns the states with the items of some shares.
type listReader func([]snapshot.ListShare) ([]snapshot.ListState, error)

// restoreCalls gives a subtask of the asynchronous head of s its share of the stored records. Every
// subtask computes the same placement, so each record is restored exactly once.
func (r *Restored) restoreCalls(s *graph.Stage, c *stage.Context, read listReader) error {
	n := s.Head()
	op := r.Operator(n.ID)
	p := callPlacement{stage: s, before: len(op.Subtasks)}
	p.groups, p.groupsBefore = r.keyGroupsOfInput(s)
	displaced := 0
	for i, old := range op.Subtasks {
		lists, err := p.readIfNeeded(i, old.Lists, c.Subtask, read)
		if err != nil {
			return err
		}
		targets, inOrder, err := p.place(i, lists)
		if err != nil {
			return fmt.Errorf("restoring the records of subtask %d: %w", i, err)
		}
		if !inOrder {
			displaced += len(targets)
		}
		c.Restore.Lists = appendRows(c.Restore.Lists, lists, targets, c.Subtask)
	}
	if displaced > 0 && n.Calls.Ordered && c.Subtask == 0 {
		c.Logger.Warn("the parallelism has changed and the keys of the restored records are unknown, so newer records can overtake them; "+
			"if the order of a key matters, use stream.KeyedAsyncMap with the same id", "records", displaced, "from", p.before, "to", s.Parallelism)
	}
	return nil
}

// keyGroupsOfInput returns the number of key groups by which the input of a stage is distributed over
// its subtasks, now and in the run that stored the records. Both are 0 if the input is distributed in another way.
func (r *Restored) keyGroupsOfInput(s *graph.Stage) (now, before int) {
	for len(s.Inputs) == 1 && s.Inputs[0].Partition == graph.Forward {
		s = s.Inputs[0].From
	}
	if !hashesInput(s.Head()) {
		return 0, 0
	}
	if op := r.Operator(s.Head().ID); op != nil && op.RegroupedFrom > 0 {
		return s.MaxParallelism, op.RegroupedFrom
	}
	return s.MaxParallelism, s.MaxParallelism
}

func hashesInput(n *graph.Node) bool { return len(n.Inputs) > 0 && n.Inputs[0].Partition == graph.Hash }

// callPlacement assigns stored records to the subtasks of a stage.
type callPlacement struct {
	stage *graph.Stage
	// before is the stored parallelism. groups and groupsBefore are the results of keyGroupsOfInput.
	before, groups, groupsBefore int
}

// readIfNeeded returns the lists of an old subtask. It reads their files only if subtask may get any of the records.
func (p callPlacement) readIfNeeded(old int, lists []snapshot.ListState, subtask int,
	read listReader,
) ([]snapshot.ListState, error) {
	if heir, _ := p.heir(old); heir != subtask && !p.placesByKey(old) {
		return lists, nil
	}
	var shares []snapshot.ListShare
	for _, l := range lists {
		shares = append(shares, snapshot.WholeList(l))
	}
	return read(shares)
}

// placesByKey reports whether place needs the keys of an old subtask's records. A keyed operator always places by key,
// because an unkeyed operator may have written the snapshot.
func (p callPlacement) placesByKey(old int) bool {
	n := p.stage.Head()
	_, sole := p.heir(old)
	return (!sole || hashesInput(n)) && p.groups > 0 && n.Calls.KeyHashes != nil
}

// place returns the new subtask of each record of an old subtask. inOrder is true if those subtasks
// also receive the input that would have followed the records.
func (p callPlacement) place(old int, lists []snapshot.ListState) (targets []int, inOrder bool, err error) {
	if len(lists) == 0 {
		return nil, true, nil
	}
	n, rows := p.stage.Head(), lists[0].Len()
	for _, l := range lists {
		if l.Len() != rows {
			return nil, false, fmt.Errorf("%w: the list %q has %d elements, but %q has %d; the snapshot was not written by AsyncMap",
				state.ErrIncompatible, lists[0].Name, rows, l.Name, l.Len())
		}
	}
	heir, sole := p.heir(old)
	targets = slices.Repeat([]int{heir}, rows)
	if rows == 0 || !p.placesByKey(old) {
		return targets, sole, nil
	}
	var hashes []uint32
	if err := Guard(func() (err error) { hashes, err = n.Calls.KeyHashes(lists); return err }); err != nil {
		return nil, false, err
	}
	// A record that does not belong to its old subtask has not kept the key of the operator upstream.
	isForeign := func(h uint32) bool { return ownerOf(h, p.before, p.groupsBefore) != old }
	if len(hashes) != rows || !hashesInput(n) && slices.ContainsFunc(hashes, isForeign) {
		return targets, false, nil
	}
	for i, h := range hashes {
		targets[i] = ownerOf(h, p.stage.Parallelism, p.groups)
	}
	return targets, true, nil
}

// heir returns the subtask that takes all records of an old subtask if their keys are unknown. sole is
// true if the heir receives all the input that the old subtask would have received.
func (p callPlacement) heir(old int) (subtask int, sole bool) {
	now := p.stage.Parallelism
	if p.groups != p.groupsBefore {
		return old * now / p.before, now == 1
	}
	if p.groups >= p.before {
		owned := keygroup.RangeOf(old, p.before, p.groups)
		subtask = keygroup.Subtask(owned.First, now, p.groups)
		return subtask, subtask == keygroup.Subtask(owned.Last, now, p.groups)
	}
	toOne := !slices.ContainsFunc(p.stage.Inputs, func(e graph.CrossEdge) bool { return e.Partition != graph.Global })
	return old * now / p.before, now == p.before || now == 1 || toOne
}

func ownerOf(hash uint32, parallelism, groups int) int {
	return keygroup.Subtask(keygroup.Group(hash, groups), parallelism, groups)
}

// appendRows appends the elements of lists whose target is subtask to the lists of the same names in share.
func appendRows(share, lists []snapshot.ListState, targets []int, subtask int) []snapshot.ListState {
	for _, l := range lists {
		at := slices.IndexFunc(share, func(s snapshot.ListState) bool { return s.Name == l.Name })
		if at < 0 {
			at, share = len(share), append(share, snapshot.PartOf(nil, l))
		}
		for i, target := range targets {
			if target == subtask {
				share[at].Items = append(share[at].Items, l.Items[i])
			}
		}
	}
	return share
}

// withoutWaiting returns a copy of an asynchronous operator without the states of stream.AsyncRetryLater.
func withoutWaiting(op *snapshot.Operator) *snapshot.Operator {
	names := []string{graph.ArrivalTimes}
	for _, s := range op.States {
		names = append(names, s.Name)
	}
	return without(op, names)
}
