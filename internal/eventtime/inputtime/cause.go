package inputtime

// Cause is why a record is late.
type Cause uint8

const (
	// Other means that all splits were in order and none was idle.
	Other Cause = iota
	// Disorder means that a split exceeds the bound of its strategy.
	Disorder
	// Idleness means that event time moved on while a split was idle.
	Idleness
	// Mixing means that several splits were mixed before an assigner.
	Mixing
)

// evidence is what the notices of an origin say about late records.
type evidence struct {
	// disorder is Disorder or Mixing once the origin has reported that.
	disorder Cause
	// woke is true once a split has woken up. Event time had then passed the times after from and up to to.
	woke     bool
	from, to int64
	splits   int
}

// add takes a notice that arrives when the subtask is at a watermark.
func (e *evidence) add(n Notice, watermark int64) {
	switch n.Event {
	case Disordered:
		e.disorder = max(e.disorder, Disorder)
	case Mixed:
		e.disorder = Mixing
	case SplitAdded:
		e.splits++
	case Woke, SplitWoke:
		if watermark != none && n.Millis >= watermark { // Nothing has moved on.
			return
		}
		if !e.woke || n.Millis > e.to {
			e.from = n.Millis
		}
		e.woke = true
		e.from = min(e.from, n.Millis)
		e.to = watermark
	}
}

// MixesSplits reports whether the input has had records of more than one split.
func (c *Combiner) MixesSplits() bool {
	splits := 0
	for _, o := range c.origins {
		splits += o.splits
	}
	return splits > 1
}

// Explain returns the likeliest cause of a late record with the event time at, and the name of the origin. Records do
// not carry their origin, so the answer can be wrong if a job has several causes at once.
func (c *Combiner) Explain(at int64) (cause Cause, name string) {
	for _, o := range c.origins {
		if o.woke && at > o.from && at <= o.to {
			return Idleness, o.Name
		}
	}
	for _, o := range c.origins {
		if o.disorder != Other && c.isTimedBy(o.ID) {
			return o.disorder, o.Name
		}
	}
	for _, o := range c.origins {
		if o.woke && at > o.from { // The split has not caught up yet.
			return Idleness, o.Name
		}
	}
	return Other, ""
}

// isTimedBy reports whether the watermarks of an origin reach the subtask.
func (c *Combiner) isTimedBy(origin int) bool {
	for i := range c.edges {
		if r := c.edges[i].route(origin); r != nil && !r.Replaced {
			return true
		}
	}
	return false
}
