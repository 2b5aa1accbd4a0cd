package inputtime

// Notice reports a change in one subtask of an origin.
type Notice struct {
	Origin, Subtask int
	// Seq numbers the notices of the subtask, from 1.
	Seq   int64
	Event Event
	// Millis depends on Event.
	Millis int64
}

// Event is the subject of a Notice.
type Event uint8

const (
	// Slept means that the subtask is idle or has ended.
	Slept Event = iota
	// Woke ends Slept. Millis is the watermark of the subtask.
	Woke
	// Resumed follows Woke if the subtask was idle only because others were reading. It has no old records, so its
	// channels count at once.
	Resumed
	// Delays means that the watermark of an assigner trails the times of its input by Millis.
	Delays
	// Trails means that the times of an assigner's input trail the newest records of its sources by Millis.
	Trails
	// HasRecords precedes the first record of the subtask in a scheduled run.
	HasRecords
	// Advanced precedes the first watermark of the subtask that does not come from the restored snapshot.
	Advanced
	// Stored means that a subtask of an assigner had the watermark Millis in the restored snapshot, but that the
	// assigner resumes from a lower one.
	Stored
	// Rests means that no split counts in the subtask of an assigner. Of the subtasks that wait for
	// files, one stays active. It need not be the one that has read the newest file.
	Rests
	// Reads ends Rests.
	Reads

	// The remaining events only explain late records.

	// SplitWoke means that a split which was idle has records again. Millis is the watermark of the split.
	SplitWoke
	// Disordered means that a record was behind the watermark of its own split. It is sent once.
	Disordered
	// Mixed is Disordered for an assigner whose input has several splits.
	Mixed
	// SplitAdded is sent for the first two splits of a subtask whose records reach an assigner.
	SplitAdded
)

// origin is what the notices so far have reported about an Origin.
type origin struct {
	*Origin
	// subtasks is nil before the first notice.
	subtasks []originSubtask
	// asleep is the number of subtasks whose last status is Slept.
	asleep int
	// delay and trails are the highest values of Delays and Trails.
	delay, trails int64
	// hasRecords and advanced are true after HasRecords and Advanced.
	hasRecords, advanced bool
	// stored is the highest value of Stored, or none.
	stored int64
	evidence
}

type originSubtask struct {
	seq    int64
	asleep bool
}

func (o *origin) isAwake(subtask int) bool { return o.subtasks == nil || !o.subtasks[subtask].asleep }

// origin returns the origin with an id, or nil if no route begins there.
func (c *Combiner) origin(id int) *origin {
	for i := range c.origins {
		if c.origins[i].ID == id {
			return &c.origins[i]
		}
	}
	return nil
}

// Notify records the notices that channel i has delivered. It appends those that are new to news, and the caller must
// forward them.
func (c *Combiner) Notify(i int, notices, news []Notice) []Notice {
	from := &c.channels[i]
	for _, n := range notices {
		if !from.carries(n.Origin, n.Subtask) { // The event time of this origin has ended at an operator without any.
			continue
		}
		if c.learn(n) {
			news = append(news, n)
		}
		from.owed--
		if n.Event == Rests || n.Event == Reads {
			from.rests = n.Event == Rests && from.edge.origins == 1 && from.isTimedDirectlyBy(n.Origin)
		}
		if n.Event == Resumed && from.state == behind && !from.edge.route(n.Origin).Shuffled {
			from.state = counted
		}
	}
	c.recompute()
	return news
}

// learn applies a notice, unless another channel has already delivered it.
func (c *Combiner) learn(n Notice) (isNew bool) {
	o := c.origin(n.Origin)
	if o.subtasks == nil {
		o.subtasks = make([]originSubtask, o.Parallelism)
	}
	s := &o.subtasks[n.Subtask]
	if n.Seq <= s.seq {
		return false
	}
	s.seq = n.Seq
	for i := range c.channels {
		if ch := &c.channels[i]; ch.carries(n.Origin, n.Subtask) {
			ch.owed++
		}
	}
	switch n.Event {
	case Slept:
		s.asleep = true
		o.asleep++
	case Woke:
		s.asleep = false
		o.asleep--
	case Delays:
		o.delay = max(o.delay, n.Millis)
		c.computeLags()
	case Trails:
		o.trails = max(o.trails, n.Millis)
		c.computeLags()
	case HasRecords:
		o.hasRecords = true
	case Advanced:
		o.advanced = true
	case Stored:
		o.stored = max(o.stored, n.Millis)
		c.computeLags()
	}
	o.evidence.add(n, c.output)
	return true
}

// carries reports whether the channel depends on a subtask of an origin.
func (ch *channel) carries(origin, subtask int) bool {
	r := ch.edge.route(origin)
	if r == nil || subtask < 0 || subtask >= r.Parallelism {
		return false
	}
	return r.Shuffled || subtask == ch.producer
}

// isTimedDirectlyBy reports whether the channel has the watermarks of one subtask of an origin that it carries.
func (ch *channel) isTimedDirectlyBy(origin int) bool {
	r := ch.edge.route(origin)
	return !r.Replaced && !r.Shuffled
}

// raiseResting gives each active channel that rests the highest watermark of the idle channels of its edge.
func (c *Combiner) raiseResting() {
	for i := range c.channels {
		ch := &c.channels[i]
		// A notice that is on its way through the channel may be Reads.
		if !ch.rests || ch.saysIdle || ch.owed > 0 || ch.state == ended {
			continue
		}
		for j := range c.channels {
			if other := &c.channels[j]; other.edge == ch.edge && other.state != ended && other.isIdle() {
				ch.watermark = max(ch.watermark, other.highest())
			}
		}
	}
}

// awake returns the number of subtasks of a route's origin that feed the channel and are not asleep. A derived origin
// has none, because it has no progress of its own.
func (c *Combiner) awake(ch *channel, r *Route) int {
	o := c.origin(r.ID)
	switch {
	case r.Derived:
		return 0
	case r.Shuffled:
		return o.Parallelism - o.asleep
	case o.isAwake(ch.producer):
		return 1
	}
	return 0
}

// isPaused reports whether all sources of a channel are asleep.
func (c *Combiner) isPaused(ch *channel) bool {
	for i := range ch.edge.routes {
		if c.awake(ch, &ch.edge.routes[i]) > 0 {
			return false
		}
	}
	return true
}

// sharesProgress reports whether every subtask that can move the watermark of leader also feeds ch.
func (c *Combiner) sharesProgress(leader, ch *channel) bool {
	for i := range leader.edge.routes {
		r := &leader.edge.routes[i]
		awake := c.awake(leader, r)
		if awake == 0 {
			continue
		}
		own := ch.edge.route(r.ID)
		if own == nil {
			return false
		}
		if own.Shuffled {
			continue
		}
		if c.awake(ch, own) != awake || !leader.carries(r.ID, ch.producer) {
			return false
		}
	}
	return true
}

// hasOtherSource reports whether a source that does not feed leader can hold back ch.
func (c *Combiner) hasOtherSource(ch, leader *channel) bool {
	for i := range ch.edge.routes {
		r := &ch.edge.routes[i]
		if leader.edge.route(r.ID) == nil && c.awake(ch, r) > 0 {
			return true
		}
	}
	return false
}
