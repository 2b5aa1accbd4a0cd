//go:build long

package starts

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// A stateEdit changes the states of a function between two runs.
type stateEdit struct {
	change func(states []string) []string
	// rewrites is true if the files of lsm cannot be kept once collections have spilled.
	rewrites    bool
	parallelism int
}

func addFirst(names ...string) stateEdit {
	return stateEdit{change: func(states []string) []string { return slices.Concat(names, states) }}
}

func addInTheMiddle(names ...string) stateEdit {
	return stateEdit{change: func(states []string) []string { return slices.Insert(states, len(states)/2, names...) }}
}

func addLast(names ...string) stateEdit {
	return stateEdit{change: func(states []string) []string { return append(states, names...) }}
}

// addUpTo reverses the states, and adds further ones until there are n.
func addUpTo(n int) stateEdit {
	return stateEdit{change: func(states []string) []string {
		slices.Reverse(states)
		for len(states) < n {
			states = append(states, fmt.Sprint("reducing-", len(states)))
		}
		return states
	}}
}

// The presence bits of a row take a further byte from 8, 15, 22 and 29 bits on. With 30 states, no bit is left for
// the heads of spilled collections.
func TestAddedStatesRewriteNoKeys(t *testing.T) {
	const keys, size = 600, 200
	full := addUpTo(30)
	full.rewrites = true
	wider, narrower := addLast("value-wider"), addFirst("value-narrower")
	wider.parallelism, narrower.parallelism = 3, 2
	for name, edits := range map[string][]stateEdit{
		"kinds":     {addFirst("value", "timers"), addFirst("value-ttl"), addLast("list"), addInTheMiddle("map-ttl"), addFirst("aggregating")},
		"timers":    {addFirst("map", "list-ttl"), addFirst("timers"), addFirst("list"), addUpTo(0)},
		"bits":      {addFirst("list", "timers"), addUpTo(6), addUpTo(7), addUpTo(8), addUpTo(15), addUpTo(29), full},
		"rescaling": {addFirst("map-ttl", "timers"), addFirst("list"), wider, addInTheMiddle("map"), narrower},
	} {
		edits = append(edits, addLast()) // This run reads all keys.
		var states [][]string
		var input [][]runRecord
		var declared []string
		for run, e := range edits {
			declared = e.change(slices.Clone(declared))
			n := int64(4)
			if run == 0 || run == len(edits)-1 {
				n = keys
			}
			states, input = append(states, declared), append(input, runRecords(int64(run), 0, n, size))
		}
		used := func(run int64) []string { return states[run] }
		for backend, memory := range map[string]int64{"heap": 0, "lsm": 1000, "lsm with spilled collections": 1} {
			t.Run(name+" on "+backend, func(t *testing.T) {
				t.Parallel()
				s := newRunSeries(t, memory, input)
				var before storedFiles
				for run, e := range edits {
					if e.parallelism > 0 {
						s.options.Parallelism = e.parallelism
					}
					now := s.runThrough(int64(run), functionIn(int64(run), used))
					if native := now.subtasks[0].Native != nil; run == 0 && native != (memory > 0) {
						t.Fatalf("the snapshot does not have the format of its backend: %+v", now.subtasks)
					}
					keeps := len(input[run]) < keys && e.parallelism == 0 && !(e.rewrites && memory > 0)
					if keeps && memory > 0 {
						requireKeptRows(t, before, now)
					} else if written := now.bytesBeyond(before); keeps && written > keys*size/2 {
						t.Errorf("with the states %v, the checkpoint writes %d of %d bytes", states[run], written, now.bytes())
					}
					before = now
				}
				s.compareWithOneRun(functionIn(int64(len(edits)-1), used))
			})
		}
	}
}

// requireKeptRows fails unless a database continues an earlier one. A compaction may replace its tables at any time,
// but only the manifest of a new database has the first number.
func requireKeptRows(t *testing.T, before, now storedFiles) {
	t.Helper()
	old, db := before.subtasks[0].Native, now.subtasks[0].Native
	isNew := slices.ContainsFunc(db.Files, func(f snapshot.NativeFile) bool { return f.Local == "MANIFEST-000001" })
	if isNew || !slices.Equal(db.States[:len(old.States)], old.States) {
		t.Errorf("the database %+v does not continue %+v", db, old)
	}
}
