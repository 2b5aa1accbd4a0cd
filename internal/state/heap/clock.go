package heap

import "math"

// maxPace bounds how many records share a reading of the clock.
const maxPace = 128

// readTime sets the cursor's time if a field has a TTL on the wall clock.
func (c *core) readTime() {
	if c.now != nil {
		c.cur.Now = c.now()
	}
}

// Tick reads the TTL clock again and returns the number of records until the next call is due. The
// interval adapts to the record rate: the clock is read rarely while many records pass per
// millisecond, and for every record if a record takes milliseconds.
func (c *core) Tick() (records int) {
	if c.now == nil {
		return math.MaxInt
	}
	before := c.cur.Now
	c.readTime()
	switch passed := c.cur.Now - before; {
	case passed > 1 || passed < 0:
		// Records have shared a time that was out of date, or the clock was set back.
		c.pace = 1
	case passed == 0:
		// The reading was needless. After exactly one millisecond, the pace stays as it is.
		c.pace = min(2*c.pace, maxPace)
	}
	return c.pace
}

// Pace returns the number of records after a Bind until the first Tick is due.
func (c *core) Pace() (records int) {
	if c.now == nil {
		return math.MaxInt
	}
	c.pace = max(c.pace, 1)
	return c.pace
}
