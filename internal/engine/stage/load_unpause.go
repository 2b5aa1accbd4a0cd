package stage

// A source that waits for a load emits nothing, however much it has to read. A TimeAssigner after it must not take that
// for silence, so the element Unpaused travels ahead of the source's first records, and the timeouts run only from
// then.

// unpause notes that an input has delivered Unpaused, or that the source is polled. The last passes the element on.
func (t *Task) unpause() {
	if t.PausedInputs == 0 {
		return
	}
	t.PausedInputs--
	if t.PausedInputs == 0 {
		t.control(Element{Kind: Unpaused})
	}
}
