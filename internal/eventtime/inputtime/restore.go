package inputtime

import "slices"

// A restore must not make one input seem to have moved on from another. Two things could:
//
//   - The restored watermarks of several splits or sources reach a channel one after the other, which looks like a
//     move. An origin therefore sends the notice Advanced before its first watermark that is not a restored one.
//   - All subtasks of an assigner resume from their lowest watermark, which may be none. Once they are idle, they would
//     hold and release less than the highest of them did, so the assigner sends that watermark in the notice Stored.

// Restored declares that the job resumes from a snapshot. It must precede all other calls.
func (c *Combiner) Restored() { c.restored = true }

// isMove reports whether a new watermark of a channel shows that its input is moving. The first never does, so that a
// start with one small file overtakes nothing.
func (c *Combiner) isMove(ch *channel, watermark int64) bool {
	if ch.watermark == none || watermark <= ch.watermark {
		return false
	}
	hasAdvanced := func(r Route) bool { return !r.Replaced && c.origin(r.ID).advanced }
	return !c.restored || slices.ContainsFunc(ch.edge.routes, hasAdvanced)
}

// highest returns the watermark of the channel, or that which it could have had without the restore, if that is higher.
func (ch *channel) highest() int64 { return max(ch.watermark, ch.edge.stored) }

// whileAllAreIdle returns the watermark to which the channel leads the output if all channels are idle. A channel with
// several origins does not lead to a stored watermark, because its producer may be waiting for another of them.
func (ch *channel) whileAllAreIdle() int64 {
	if ch.edge.origins == 1 {
		return ch.highest()
	}
	return ch.watermark
}
