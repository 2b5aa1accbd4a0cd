package graph

import "slices"

// Expirer is the factory of an operator that may have state with a time to live on the wall clock.
type Expirer interface {
	HasTTL() bool
}

func (n *Node) hasTTL() bool {
	e, ok := n.Body.(Expirer)
	return ok && e.HasTTL()
}

// trackExpiry sets Stage.PrecedesTTL and Stage.SendsReadUntil, and makes those stages pass on the end of the backlog.
func (p *Plan) trackExpiry() {
	for _, s := range slices.Backward(p.Stages) {
		s.PrecedesTTL = s.PrecedesTTL || slices.ContainsFunc(s.Nodes, (*Node).hasTTL)
		if s.PrecedesTTL {
			s.Backlog = max(s.Backlog, LoadWatched)
		}
		needsReadUntil := s.SendsReadUntil || slices.ContainsFunc(s.Nodes, func(n *Node) bool { return n.UsesReadUntil })
		for _, e := range s.Inputs {
			e.From.PrecedesTTL = e.From.PrecedesTTL || s.PrecedesTTL
			e.From.SendsReadUntil = e.From.SendsReadUntil || needsReadUntil
		}
	}
}
