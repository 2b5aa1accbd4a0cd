package graph

// Task is one subtask of a stage.
type Task struct {
	Stage   *Stage
	Subtask int
}

// Regions groups the subtasks that exchange records, directly or through others. These are Flink's
// pipelined regions. Subtasks are ordered by stage and index, and regions by their first subtask.
func (p *Plan) Regions() [][]Task {
	first := map[Task]Task{} // a union-find forest with one tree per region
	var root func(t Task) Task
	root = func(t Task) Task {
		if up, ok := first[t]; ok && up != t {
			first[t] = root(up)
			return first[t]
		}
		return t
	}
	join := func(a, b Task) { first[root(b)] = root(a) }
	for _, s := range p.Stages {
		for _, e := range s.Inputs {
			for from := range e.From.Parallelism {
				for to := range s.Parallelism {
					if e.Partition != Forward || from == to {
						join(Task{e.From, from}, Task{s, to})
					}
				}
			}
		}
	}
	var regions [][]Task
	at := map[Task]int{}
	for _, s := range p.Stages {
		for i := range s.Parallelism {
			t := Task{s, i}
			r, ok := at[root(t)]
			if !ok {
				r = len(regions)
				at[root(t)] = r
				regions = append(regions, nil)
			}
			regions[r] = append(regions[r], t)
		}
	}
	return regions
}
