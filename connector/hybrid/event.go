package hybrid

// These events form the protocol between the enumerator and the readers. When a reader registers,
// the enumerator sends helloEvent, and the reader answers with the first source for which it has
// splits. The enumerator then sends the source to read, and sends the next source when the reader
// has finished.
type (
	// helloEvent is sent to a reader that has registered.
	hello struct{}
	// readyEvent reports that a reader has nothing to read before source lowest. lowest is the
	// number of sources if the reader has no splits.
	ready struct{ lowest int }
	// beginEvent instructs a reader to read a source.
	begin struct {
		member   int
		position []byte
	}
	// noMoreEvent replaces NoMoreSplits for every source but the last.
	noMore struct{ member int }
	// finishedEvent reports that a reader has finished a source, and has nothing to read before
	// source lowest.
	over struct{ member, lowest int }
	// requestEvent wraps a RequestSplit call of a member's reader.
	request struct {
		member int
		host   string
	}
	// customEvent wraps an event of a member's reader or enumerator.
	custom struct {
		member int
		event  any
	}
)
