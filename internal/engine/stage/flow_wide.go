package stage

// wideQueues is the number of inputs, or of a source's subtasks, from which a task is wide. Each shuffle divides a batch
// by that number, so two shuffles among 8 subtasks turn 1,024 records into batches of 16. Small batches take more CPU
// time, which lengthens the waits for a core, which the Pacer takes for work and answers with still smaller batches.
// A wide task therefore admits more, and a wide source waits through the short pauses of a backlog.
const wideQueues = 8

// isWide reports whether the task is wide.
func (t *Task) isWide() bool {
	if t.source != nil {
		return len(t.Outputs) > 0 && t.Contexts[0].Parallelism >= wideQueues
	}
	return len(t.Inputs) >= wideQueues
}

// mayDelay reports whether the task may put off work to get larger batches. It is false in a task that must not depend on
// time, and in one that leads to a served table, whose epochs must pass at once.
func (t *Task) mayDelay() bool { return t.pacer != nil && t.Epoch.Member == nil }
