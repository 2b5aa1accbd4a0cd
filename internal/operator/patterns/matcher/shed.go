package matcher

import "slices"

// Shed removes all partial and held matches, and returns the number of records that they had captured.
// It passes them to emit in the order of results, except those whose records have all been passed
// already: the partial matches of a burst of n records can hold n*n*n/6 records in total.
func (m *Matcher) Shed(emit func(Chain)) (records int) {
	for i := range m.Groups {
		m.dissolve(&m.Groups[i])
	}
	all := slices.Grow(m.Held, len(m.Partials))
	for _, p := range m.Partials {
		all = append(all, Held{p.First, p.Last})
	}
	m.Progress, m.spare = Progress{}, nil
	slices.SortFunc(all, m.compareMatches)
	seen := recordSet{map[RecordID]struct{}{}, map[RunID]RunID{}}
	for _, h := range all {
		seen.add(m.chain(h.Last))
		if len(seen.records) > records {
			records = len(seen.records)
			emit(m.chain(h.Last))
		}
		m.addReferences(h.Last, -1)
	}
	return records
}

// recordSet collects the records of chains, and reads each entry of a run once.
type recordSet struct {
	records map[RecordID]struct{}
	// jumps holds an earlier entry of the run for an entry. The records between the two are in the set.
	jumps map[RunID]RunID
}

func (s recordSet) add(c Chain) {
	for n := range c.nodes() {
		s.records[n.id.Record()] = struct{}{}
		if !n.id.isSpan() {
			continue
		}
		start := c.matcher.runBefore(n.Capture)
		for id := n.runAt(n.id.Record()); start.Record.before(id.Record); {
			earlier, found := s.jumps[id]
			if !found {
				s.records[id.Record] = struct{}{}
				earlier = RunID{c.Host().Run(id).Previous, int64(c.matcher.program.loops[id.Step].previous)}
			}
			if !earlier.Record.before(start.Record) {
				s.jumps[id] = start
			}
			id = earlier
		}
	}
}
