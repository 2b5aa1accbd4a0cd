package matcher

import "math/bits"

// reservation is the claim of an optional greedy step that has no record yet. The step keeps the records that
// satisfy it from the steps that a match reaches by leaving it out.
type reservation struct {
	step int
	// behind holds those steps, and endBit if the end of the pattern is among them.
	behind uint64
	// mark is the bit of Partial.Waiting that is set once Until has ended the reservation. It is 0 if the step has no
	// Until, before the first record of a match, and if no bit is left.
	mark uint64
}

// assignMarks gives a mark to each reservation that Until can end, for the partial matches whose last capture is of
// the step own. A mark is a bit for which these never wait, so it needs no field in the stored format. assignMarks
// returns false if too few bits are left.
func (s *successors) assignMarks(steps []Step, own int) bool {
	for i := range s.reservations {
		r := &s.reservations[i]
		if step := &steps[r.step]; !step.hasUntil() && !step.canStop() {
			continue
		}
		free := ^(1<<own | s.steps | s.marks | endBit)
		if free == 0 {
			return false
		}
		r.mark = 1 << (bits.Len64(free) - 1) // The highest bits are the least likely to be those of any step.
		s.marks |= r.mark
	}
	return true
}

// reserve applies reservations to the current record. It returns waiting without the steps from which the record is
// kept, and with the marks of the reservations that the record ends.
func (m *Matcher) reserve(waiting uint64, reservations []reservation, earlier Chain) uint64 {
	for _, r := range reservations {
		switch {
		case waiting&r.behind == 0 || waiting&r.mark != 0:
		case r.mark != 0 && m.ends(r.step, earlier):
			waiting |= r.mark
		case m.satisfies(r.step, earlier) && !m.ends(r.step, earlier):
			waiting &^= r.behind
		}
	}
	return waiting
}
