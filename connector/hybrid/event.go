package hybrid

// These events form the protocol between the enumerator and the readers. When a reader registers,
// the enumerator sends helloEvent, and the reader answers with the first source for which it has
// splits. The enumerator then sends the source to read, and sends the next source when the reader
// has finished.
type (
	// helloEvent is sent to a reader that has registered.
	helloEvent struct{}
	// readyEvent reports that a reader has nothing to read before source lowest. lowest is the
	// number of sources if the reader has no splits.
	readyEvent struct{ lowest int }
	// beginEvent instructs a reader to read a source.
	beginEvent struct {
		member   int
		position []byte
	}
	// noMoreEvent replaces NoMoreSplits for every source but the last.
	noMoreEvent struct{ member int }
	// finishedEvent reports that a reader has finished a source, and has nothing to read before
	// source lowest.
	finishedEvent struct{ member, lowest int }
	// requestEvent wraps a RequestSplit call of a member's reader.
	requestEvent struct {
		member int
		host   string
	}
	// customEvent wraps an event of a member's reader or enumerator.
	customEvent struct {
		member int
		// position is the start position of the member, without which its codec may not exist.
		position []byte
		event    any
	}
)
