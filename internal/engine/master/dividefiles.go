package master

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// FileShare assigns a file of a snapshot to a subtask. File is an index of snapshot.Metadata.Files.
type FileShare struct {
	File    int
	Stage   *graph.Stage
	Subtask int
}

// DivideFiles says which subtasks download the files of a snapshot if they run in different processes. Each file has
// at least one, so the whole snapshot is verified even if the job drops a part or cannot restore it. The shares ascend
// by file, and repeat if operators share a file.
func DivideFiles(g *graph.Graph, m *snapshot.Metadata, o PlanOptions, usesLSM bool) ([]FileShare, error) {
	plan, err := o.stages(g, m)
	if err != nil {
		return nil, err
	}
	stages, widest := map[string]*graph.Stage{}, plan.Stages[0]
	for _, s := range plan.Stages {
		for _, n := range s.Nodes {
			stages[n.ID] = s
		}
		if s.Parallelism > widest.Parallelism {
			widest = s
		}
	}
	byName := map[string][]FileShare{}
	for i := range m.Operators {
		op := &m.Operators[i]
		stage := stages[op.ID]
		if stage == nil {
			continue
		}
		divideListFiles(op, stage, byName)
		for _, stored := range op.Subtasks {
			var users []FileShare
			for _, subtask := range mainUsers(op, stored.Index, stage.Parallelism, usesLSM && stored.Native != nil) {
				users = append(users, FileShare{Stage: stage, Subtask: subtask})
			}
			for _, name := range stored.DataFiles() {
				byName[name] = append(byName[name], users...)
			}
		}
	}
	var shares []FileShare
	for i, f := range m.Files {
		if len(byName[f.Name]) == 0 {
			shares = append(shares, FileShare{i, widest, i % widest.Parallelism})
		}
		for _, user := range byName[f.Name] {
			shares = append(shares, FileShare{i, user.Stage, user.Subtask})
		}
	}
	return shares, nil
}

// divideListFiles adds the subtasks that restore each list file of op to byName. All subtasks need all files of a union
// list, so each downloads only some and reads the others later, which keeps the requests of the master linear.
func divideListFiles(op *snapshot.Operator, stage *graph.Stage, byName map[string][]FileShare) {
	if !op.HasListFiles() {
		return
	}
	for subtask, shares := range op.ListShares(stage.Parallelism) {
		for _, share := range shares {
			for i, name := range share.Files() {
				if share.Kind() != snapshot.UnionList || i%stage.Parallelism == subtask {
					byName[name] = append(byName[name], FileShare{Stage: stage, Subtask: subtask})
				}
			}
		}
	}
}

// mainUsers returns the subtask that restores the most key groups of a stored subtask. The others read their key groups
// from the storage later. A database is also needed whole by each subtask that gets at least half of its key groups
// from it. From parallelism 2 to 4, subtasks 0 and 1 both download database 0, but only subtask 0 a data file.
func mainUsers(op *snapshot.Operator, stored, parallelism int, isDatabase bool) (users []int) {
	groups := op.MaxParallelism
	if keygroup.Check(op.Parallelism, groups) != nil || parallelism > groups || stored < 0 || stored >= op.Parallelism {
		return nil
	}
	there := keygroup.RangeOf(stored, op.Parallelism, groups)
	best, most := 0, 0
	for i := range parallelism {
		own := keygroup.RangeOf(i, parallelism, groups)
		shared := own.Intersect(there).Len()
		if shared > most {
			best, most = i, shared
		}
		if isDatabase && 2*shared >= own.Len() {
			users = append(users, i)
		}
	}
	if len(users) == 0 {
		return []int{best}
	}
	return users
}
