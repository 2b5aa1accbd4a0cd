package inputtime

import "slices"

// In a scheduled run, the order of arrival cannot show whether one input has moved on from another. One small file
// gives a single watermark, which may precede the idle status of a join that has been quiet for days. The join then
// holds the output for up to twice its delay: with an interval of a day, hourly runs publish nothing for a day. That
// also keeps the join's later results on time, so the user chooses.

// OvertakeQuiet sets whether a channel with records in this scheduled run has moved on from an idle channel without
// any. It must precede all other calls.
func (c *Combiner) OvertakeQuiet(overtake bool) { c.overtakesQuiet = overtake }

// QuietHolder returns the name of an origin whose channel holds the output back, and would not with OvertakeQuiet. It
// returns "" if there is none.
func (c *Combiner) QuietHolder() string {
	if c.leader == nil {
		return ""
	}
	for i := range c.channels {
		ch := &c.channels[i]
		overtaken := min(c.limit(ch, c.leader, true), c.leading)
		if max(c.limit(ch, c.leader, c.overtakesQuiet), c.output) >= overtaken {
			continue
		}
		for _, r := range ch.edge.routes {
			if !r.Replaced {
				return r.Name
			}
		}
	}
	return ""
}

// isQuiet reports whether the leader has had records in this scheduled run, and ch has not.
func (c *Combiner) isQuiet(ch, leader *channel) bool {
	return c.hasRecords(leader) && !c.hasRecords(ch)
}

// hasRecords reports whether an origin of the channel's watermarks has had records in this scheduled run.
func (c *Combiner) hasRecords(ch *channel) bool {
	return slices.ContainsFunc(ch.edge.routes, func(r Route) bool { return !r.Replaced && c.origin(r.ID).hasRecords })
}
