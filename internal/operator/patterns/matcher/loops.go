package matcher

import "math/bits"

// foldBit is the bit of Partial.Waiting that is set in a folded partial match; see fold.go.
const foldBit = uint64(1) << (MaxSteps - 1)

// loop describes a step whose records a run can link: a repeated step, which follows itself, or a step in the last
// copy of an unbounded sequence of single steps. It is zero for any other step. It does not depend on the conditions
// or the time limits, so a restore never changes it.
type loop struct {
	// steps is the set of the steps of the loop, and onward is the set of only next.
	steps, onward uint64
	// next and previous are the neighbors of the step in the loop.
	next, previous int
	// exits holds the steps outside the loop for which a repetition that ends with this step waits when the loop goes on.
	exits uint64
	// fold is foldBit if the loop's shorter repetitions can be folded, and otherwise 0. They then all wait for the
	// exits of the step leaving.
	fold    uint64
	leaving int
}

// isSequence reports whether the loop has several steps.
func (l *loop) isSequence() bool { return l.steps != l.onward }

// eachStep iterates over a set of steps.
func eachStep(steps uint64) func(yield func(int) bool) {
	return func(yield func(int) bool) {
		for rest := steps &^ endBit; rest != 0; rest &= rest - 1 {
			if !yield(bits.TrailingZeros64(rest)) {
				return
			}
		}
	}
}

// reachable returns some steps and all that can follow them without a capture of an avoided step, including endBit.
func (p *Program) reachable(steps, avoided uint64) uint64 {
	steps &^= avoided
	for known := uint64(0); known != steps; {
		known = steps
		for i := range eachStep(known) {
			steps |= p.after[i].steps &^ avoided
		}
	}
	return steps
}

// findLoops sets p.loops. It needs p.after.
func (p *Program) findLoops() {
	p.loops = make([]loop, len(p.Steps))
	later := make([]uint64, len(p.Steps))
	for i := range later {
		later[i] = p.reachable(p.after[i].steps, 0)
	}
	for i := range p.Steps {
		if own := uint64(1) << i; p.Steps[i].Max > 1 {
			p.loops[i] = loop{steps: own, onward: own, next: i, previous: i}
			p.findExits(own)
			continue
		}
		var cycle uint64
		for j := range eachStep(later[i]) {
			if later[j]&(1<<i) != 0 {
				cycle |= 1 << j
			}
		}
		if bits.TrailingZeros64(cycle) == i && p.isSimple(cycle) {
			p.addCycle(cycle)
		}
	}
}

// isSimple reports whether each step of a cycle captures one record, and is followed by only one step of the cycle.
func (p *Program) isSimple(cycle uint64) bool {
	for i := range eachStep(cycle) {
		if p.Steps[i].Max > 1 || bits.OnesCount64(p.after[i].steps&cycle) != 1 {
			return false
		}
	}
	return true
}

func (p *Program) addCycle(cycle uint64) {
	for i := range eachStep(cycle) {
		l := &p.loops[i]
		l.steps = cycle
		l.onward = p.after[i].steps & cycle
		l.next = bits.TrailingZeros64(l.onward)
		p.loops[l.next].previous = i
	}
	p.findExits(cycle)
}

// findExits sets the exits of a loop, and lets it fold if a record can do only the same to all shorter repetitions,
// apart from their conditions and time limits.
func (p *Program) findExits(steps uint64) {
	leaving, folds := -1, len(p.Steps) < MaxSteps
	for i := range eachStep(steps) {
		s, after, l := &p.Steps[i], &p.after[i], &p.loops[i]
		for exit := range eachStep(after.steps &^ steps) {
			if p.Steps[exit].Link != Next {
				l.exits |= 1 << exit
			}
		}
		leavesNoShorter := s.reserves() || s.Max > 1 && s.Min == s.Max
		onlyWaits := after.steps&endBit == 0 && len(after.reservations) == 0 && p.linkInLoop(i) != FollowedByAny
		folds = folds && onlyWaits && !leavesNoShorter
		if l.exits == 0 {
			continue
		}
		if leaving >= 0 {
			folds = folds && l.exits == p.loops[leaving].exits && after.notFollowedBy == p.after[leaving].notFollowedBy
		}
		leaving = i
	}
	if !folds || leaving < 0 {
		return
	}
	for i := range eachStep(steps) {
		p.loops[i].fold, p.loops[i].leaving = foldBit, leaving
	}
}

// linkInLoop returns the link from a step to the next step of its loop.
func (p *Program) linkInLoop(step int) Link {
	if l := &p.loops[step]; l.isSequence() {
		return p.Steps[l.next].Link
	}
	return p.Steps[step].Inner
}

// stepBefore returns the step that has captured the record n places before one of a step, in the same run.
func (p *Program) stepBefore(step, n int32) int32 {
	if l := &p.loops[step]; l.isSequence() {
		for range n % int32(bits.OnesCount64(l.steps)) {
			step = int32(p.loops[step].previous)
		}
	}
	return step
}

// countIn returns how many of the n records of a span belong to some steps. last is the step of its last record.
func (p *Program) countIn(steps uint64, last, n int32) (count int32) {
	length := int32(bits.OnesCount64(p.loops[last].steps))
	for back := range min(length, n) {
		if steps&(1<<p.stepBefore(last, back)) != 0 {
			count += 1 + (n-1-back)/length
		}
	}
	return count
}
