package stage

// After a restore, the watermarks of the sources reach an operator only when the last source has started, and the records
// of the others may arrive sooner. No task waits for that. Instead, functions see Context.WatermarkFloor at once. It fires
// no timer, so it can be withdrawn: the element Withdrawn precedes the first record for which no restored watermark holds.

// WithdrawRestoredTime removes the WatermarkFloor of all operators after a source or a TimeAssigner, which calls it
// before it emits records without a restored watermark. Further calls do nothing.
func (c *Context) WithdrawRestoredTime() {
	if c.task != nil {
		c.task.withdrawRestoredTime()
	}
}

func (t *Task) withdrawRestoredTime() {
	if t.withdrawn {
		return
	}
	t.withdrawn = true
	for _, c := range t.Contexts {
		c.WatermarkFloor = nil
	}
	for _, w := range t.Outputs {
		w.Control(Element{Kind: Withdrawn})
	}
}
