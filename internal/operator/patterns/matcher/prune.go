package matcher

import "slices"

// pruning holds the steps to which each rule of pruning applies.
//
// Most skip strategies emit at most one match for each first record. A partial match is then redundant
// if, for any further records, a partial match with the same first record lasts as long and gives a
// match that is emitted earlier. That is known only if no remaining condition reads the captures, and
// it helps only if partial matches that time out are not results.
type pruning struct {
	// shorter: when the step repeats, the shorter repetition stops waiting for later steps.
	shorter uint64
	// combinations: the shorter repetition also stops waiting for the step itself.
	combinations uint64
	// alternatives: FollowedByAny takes only its first record, because no record can end the result.
	alternatives uint64
	// duplicates: of the partial matches that wait for the same records, only the first is kept.
	duplicates uint64
	// settles: a match with a span of the step ends the shorter repetitions of that span, whatever their conditions.
	settles uint64
}

func pruningOf(p *Program) (rules pruning) {
	single := p.onePerFirstRecord()
	// relaxed is true if the steps so far, from the end, ignore all records that they do not capture.
	relaxed := !p.hasSequences
	for i, s := range slices.Backward(p.Steps) {
		bit, after := uint64(1)<<i, &p.after[i]
		ignoresOthers := (s.Link == FollowedBy || s.Link == FollowedByAny) && s.Inner != Next
		relaxed = relaxed && ignoresOthers && !s.Greedy && !s.hasUntil() && s.Within == 0
		longerWins := single || (p.skip == SkipToLast && s.copies&(1<<p.skipTo) != 0)
		if longerWins {
			rules.settles |= bit
		}
		if p.readsCapturesAfter(i) {
			continue
		}
		// A longer repetition meets another next record, and the reservations that Until had ended apply to it again.
		longerLasts := after.notNext == 0 && after.marks == 0
		shorterEndsFirst := after.limited&endBit != 0
		if longerWins && longerLasts && !shorterEndsFirst {
			rules.shorter |= bit
		}
		if s.readsCaptures() {
			continue
		}
		if s.Max == Unbounded {
			rules.combinations |= rules.shorter & bit
		}
		if single {
			rules.duplicates |= bit
			if relaxed {
				rules.alternatives |= bit
			}
		}
	}
	return rules
}

// readsCapturesAfter reports whether a condition that applies after a step can differ between partial matches.
func (p *Program) readsCapturesAfter(step int) bool {
	later := p.reachable(p.after[step].steps, 0)
	conditions := later
	for i := range eachStep(later | 1<<step) {
		conditions |= p.after[i].notNext | p.after[i].notFollowedBy
	}
	for i := range eachStep(conditions) {
		if p.Steps[i].readsCaptures() {
			return true
		}
	}
	return false
}

// onePerFirstRecord reports whether every match discards the other matches with its first record.
func (p *Program) onePerFirstRecord() bool {
	if p.skip != SkipToFirst && p.skip != SkipToLast {
		return p.skip != NoSkip
	}
	s := &p.Steps[p.skipTo]
	isRequired := p.reachable(p.first.steps, s.copies)&endBit == 0
	return isRequired && (p.first.steps&s.copies == 0 || p.skip == SkipToLast && s.Min > 1)
}

// pruneDuplicates applies pruning.duplicates to m.Partials.
func (m *Matcher) pruneDuplicates() {
	if m.prunes.duplicates == 0 {
		return
	}
	kept, index := m.Partials[:0], map[Partial]int{}
	for _, p := range m.Partials {
		if len(kept) > 0 && kept[len(kept)-1].First != p.First {
			clear(index)
		}
		if m.prunes.duplicates&(1<<p.Step) != 0 && m.flagsOf(&p) == 0 {
			future := m.futureOf(&p)
			if i, found := index[future]; found {
				if m.compareChains(p.Last, kept[i].Last) < 0 {
					p, kept[i] = kept[i], p
				}
				m.addReferences(p.Last, -1)
				continue
			}
			index[future] = len(kept)
		}
		kept = append(kept, p)
	}
	m.Partials = kept
}

// futureOf returns the fields of a partial match that decide what it does with further records.
func (m *Matcher) futureOf(p *Partial) Partial {
	future := Partial{Waiting: p.Waiting, Count: p.Count, Step: p.Step, Adjacent: m.checksNext(p), Ended: p.Ended}
	if s := &m.program.Steps[p.Step]; s.Max == Unbounded || p.Waiting&(1<<p.Step) == 0 {
		future.Count = min(p.Count, int32(s.Min))
	}
	if p.Waiting&m.program.after[p.Step].limited != 0 {
		future.Last.Time = p.Last.Time
	}
	return future
}
