package frame

// Version is the version of all that the host reads and writes. It does not cover the bytes that the host only
// passes from one child to another, because all children run one binary.
const Version = 2

// Type is the type of a frame.
type Type uint8

// The frames on the socket of a subtask.
const (
	// Hello is the first frame of the host: Version, fingerprint, vertex index, subtask.
	Hello Type = 1
	// Element travels in both directions, and through the cluster's network: a Header and a payload.
	Element Type = 2
	// Credit travels in both directions: bytes.
	Credit Type = 3
	// Aligned reports to the worker that all elements ahead of a carrier have been delivered: carrier.
	Aligned Type = 4
	// Passed follows the last element that must precede a carrier: carrier. The host emits no later
	// element until the carrier has passed or is abandoned. A vertex without outputs sends none.
	Passed Type = 5
	// Abandoned releases the host from waiting for Passed, and from holding elements back after it:
	// carrier. It takes effect on arrival, ahead of the queued elements.
	Abandoned Type = 6
	// Done reports that the job has ended, which abandons all carriers. It has no fields.
	Done Type = 7
)

// The frames on both kinds of socket.
const (
	// Control is a piece of a message between the master and a subtask: vertex index, subtask, and
	// further fields. The host relays the frame unchanged.
	Control Type = 8
	// Metrics is a list of gauges: operator, name, the type (such as IntGauge), and the value,
	// repeated. An empty operator stands for the host's own metric of that name.
	Metrics Type = 9
	// Failed ends the attempt: 1 if a restart is pointless and otherwise 0, message.
	Failed Type = 10
)

// The frames on the socket of the master.
const (
	// Begin is the first frame of the host, once all subtasks are connected: Version, fingerprint, the
	// cluster's job id, the last attempt of Recorded or 0, the restored pointer, and then the parallelism
	// of each vertex. The pointer is the job id, the attempt and the savepoint's path of the carrier that
	// the cluster restores, or "", 0 and "".
	Begin Type = 11
	// Recorded reports that the ledger has the attempt: attempt.
	Recorded Type = 12
	// Want asks the host for a carrier. It has no fields. The host answers with Carrier or Unavailable.
	Want Type = 13
	// Unavailable reports that a carrier that was asked for has failed: message.
	Unavailable Type = 14
	// Carrier reports that the cluster is about to take a checkpoint, and waits for Loaded or Refused:
	// carrier, Purpose, 1 for a native savepoint and otherwise 0, the path for Weir's savepoint or "".
	// At most one carrier waits at a time.
	Carrier Type = 15
	// Loaded lets a carrier leave, because its barrier has been sent: carrier. Release follows.
	Loaded Type = 16
	// Refused fails a carrier that has not left: carrier, message.
	Refused Type = 17
	// Release completes a loaded carrier, or fails it unless the message is empty: carrier, message.
	Release Type = 18
	// Aborted reports that the cluster has aborted a carrier: carrier.
	Aborted Type = 19
	// Finished is the last frame of a job that has ended: the carrier of the stop, which the host now
	// completes, or 0. With 0 the host ends the job.
	Finished Type = 20
)

// Purpose is the reason for a carrier.
type Purpose int64

// The purposes of carriers.
const (
	Checkpoint Purpose = iota
	Savepoint
	Stop
	Drain
)

// The types of the values in a Metrics frame.
const (
	IntGauge  = 0
	TextGauge = 1
	// FloatGauge is the bits of a float64. Only the gauges and histograms of functions have this type.
	FloatGauge = 2
)
