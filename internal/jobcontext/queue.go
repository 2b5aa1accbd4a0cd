package jobcontext

import "time"

// Queue is a reader whose system hands out messages instead of keeping a log. The system repeats a message that is not
// acknowledged, perhaps after newer ones. The engine calls the methods between polls.
type Queue interface {
	// StopReceiving makes the reader take no more messages from its system. It returns the number of records
	// that polls should still read before the stop, and is called again while there are any.
	StopReceiving() (unread int64)
	// RedeliveryDelay returns the longest time until the system repeats a message. ok is false if it is unknown.
	RedeliveryDelay() (d time.Duration, ok bool)
}

// FailureLimit ends a job that its restart strategy would restart.
type FailureLimit struct {
	// A failure ends the job if Runs attempts have ended in quick succession, by a failure or in any other way.
	Runs int
	// ResetAfter is how long an attempt must run for the earlier ones to be forgotten.
	ResetAfter time.Duration
	// Reason is the end of the job's error. It follows "because".
	Reason string
}
