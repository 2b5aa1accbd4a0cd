package splittime

// Align calls change with the ids of the splits that have moved ahead of limit and of the splits
// that are no longer ahead. It reports each transition once. A single split is never paused,
// because the source as a whole is then ahead. After the call, OnBatch requests an Advance as soon
// as a split passes limit.
func (s *Tracker) Align(limit int64, change func(pause, resume []string) error) error {
	s.limit = limit
	var pause, resume []string
	for _, sp := range s.order {
		c := &s.combined.channels[sp.channel]
		ahead := len(s.order) > 1 && c.state != idle && c.watermark > limit
		switch {
		case ahead && !sp.paused:
			pause = append(pause, sp.id)
		case !ahead && sp.paused:
			resume = append(resume, sp.id)
		default:
			continue
		}
		sp.paused = ahead
	}
	if len(pause)+len(resume) == 0 {
		return nil
	}
	return change(pause, resume)
}
