package splittime

// channelIndex answers all questions about the channels of a Combiner without a scan. A subtask can have thousands of
// splits, and asks after each batch.
//
// The key of a channel is its watermark. A tournament that finds the highest watermark has the complement ^watermark
// instead, which reverses the order and makes None absent.
type channelIndex struct {
	// active and idle count the channels in those states.
	active, idle int
	// slowest has the active channels, counted those of them that are not behind, and backlog those that are not drained.
	slowest, counted, backlog tournament
	// furthestIdle has the complements of the idle channels, and furthestRunning those of the active channels that are
	// not paused.
	furthestIdle, furthestRunning tournament
	// paused has the paused channels. The key of an idle channel is None, because it is never ahead of a limit.
	paused tournament
}

// update replaces the entries of channel i.
func (x *channelIndex) update(i int, old, ch channel) {
	x.count(old.state, -1)
	x.count(ch.state, +1)
	isActive, isIdle := ch.state == active, ch.state == idle
	x.slowest.set(i, keyIf(isActive, ch.watermark))
	x.counted.set(i, keyIf(isActive && !ch.behind, ch.watermark))
	x.backlog.set(i, keyIf(isActive && !ch.drained, ch.watermark))
	x.furthestIdle.set(i, keyIf(isIdle, ^ch.watermark))
	x.furthestRunning.set(i, keyIf(isActive && !ch.paused, ^ch.watermark))
	if isIdle {
		x.paused.set(i, keyIf(ch.paused, None))
	} else {
		x.paused.set(i, keyIf(isActive && ch.paused, ch.watermark))
	}
}

func (x *channelIndex) count(state channelState, n int) {
	switch state {
	case active:
		x.active += n
	case idle:
		x.idle += n
	}
}

// highestIdle returns the highest watermark of the idle channels, or None.
func (x *channelIndex) highestIdle() int64 { return ^x.furthestIdle.lowest() }

func keyIf(takesPart bool, key int64) int64 {
	if takesPart {
		return key
	}
	return absent
}
