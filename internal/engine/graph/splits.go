package graph

import "slices"

// trackSplits sets Stage.TracksSplits.
func (p *Plan) trackSplits() {
	// apart has the stages that can tell from which split each of their records comes.
	apart := map[*Stage]bool{}
	mixesSplits := func(e CrossEdge) bool { return !e.Edge.Second && (!apart[e.From] || e.shuffles()) }
	for _, s := range p.Stages {
		apart[s] = !s.Head().Keyed && !slices.ContainsFunc(s.Inputs, mixesSplits)
	}
	for _, s := range slices.Backward(p.Stages) {
		assigns := s.Head().ReplacesEventTime() && s.Head().EventTime == MakesWatermarks
		s.TracksSplits = apart[s] && (assigns || slices.ContainsFunc(s.Outputs, CrossEdge.CarriesSplits))
	}
}

// shuffles reports whether the records of one subtask can go to several subtasks.
func (e CrossEdge) shuffles() bool {
	return e.Partition != Forward && e.Partition != Pinned && e.To.Parallelism > 1
}

// CarriesSplits reports whether the consumer must know the splits of the edge's records. A broadcast input only changes
// the state of a function, so the records of the first input determine the split of the results.
func (e CrossEdge) CarriesSplits() bool { return e.To.TracksSplits && !e.Edge.Second }
