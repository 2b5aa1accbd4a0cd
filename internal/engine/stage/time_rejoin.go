package stage

// A task's watermark may pass that of an idle channel. The channel has rejoined once it is active and its
// watermark has caught up. From then until its next idle status, it holds back the task again. Only the
// consumer can know that, so the consumer confirms it with the number of idle statuses so far.

// RejoinInput is an Input that carries such confirmations back to its producer.
type RejoinInput interface {
	// Rejoin eventually makes Channel.Rejoined return idles.
	Rejoin(idles int64)
}

// rejoiner is the consumer's record of one channel.
type rejoiner struct {
	idles int64
	// catchingUp is true from an active status until the confirmation or the next idle status.
	catchingUp bool
}

// observe takes each element of in. combined is the watermark of all inputs before e.
func (r *rejoiner) observe(in Input, e Element, combined int64) {
	switch {
	case e.Kind == Idle:
		r.idles++
		r.catchingUp = false
	case e.Kind == Active:
		r.catchingUp = true
	case e.Kind == Watermark && r.catchingUp && e.Time >= combined:
		r.catchingUp = false
		if in, ok := in.(RejoinInput); ok {
			in.Rejoin(r.idles)
		}
	}
}

// idleness is the producer's count of its idle statuses.
type idleness struct{ sent, confirmed int64 }

// rejoined reports whether the producer holds back the watermarks of all its consumers.
func (i *idleness) rejoined(targets []Channel) bool {
	// This is the usual case, which needs no visit to the channels.
	if i.confirmed == i.sent {
		return true
	}
	for _, ch := range targets {
		if ch.Rejoined() != i.sent {
			return false
		}
	}
	i.confirmed = i.sent
	return true
}
