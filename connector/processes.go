package connector

// EventCodec is an optional interface of a [Source] whose enumerator or readers call SendEvent. It
// carries the events of both directions when the job runs in several processes, as on Flink. There,
// a source without it fails the job with its first event. The job's option --check-wire finds a missing
// codec in one process, and package connectortest sends events through the codec if there is one.
//
// Both ends are the same program and events are never stored, so the encoding needs no version. The
// methods must be safe for concurrent use and must not block. Any error fails the job without a
// restart. A source that wraps another source returns an error that wraps [errors.ErrUnsupported]
// if the wrapped source has no EventCodec.
type EventCodec interface {
	// AppendEvent appends the encoding of event to dst and returns the extended slice.
	AppendEvent(dst []byte, event any) ([]byte, error)
	// DecodeEvent decodes an event from exactly src. The event may alias src.
	DecodeEvent(src []byte) (any, error)
}

// ProcessBound is an optional interface of a [Source] or a [Sink] that may work only if the whole job
// runs in the process that has built it, for example because it keeps its records in memory for the
// caller, or reads a Go channel or standard input. A job with such a connector is refused where it
// would run in several processes. A connector that wraps another one forwards the method.
//
// A sink that is bound to its process does not count as writing to another system, so an unbounded
// job may use it without a checkpoint directory.
type ProcessBound interface {
	// InProcess reports whether the connector is bound to its process. reason says why, as a clause
	// such as "it keeps its records in memory".
	InProcess() (reason string, ok bool)
}
