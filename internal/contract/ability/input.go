package ability

import "context"

// Input tells the engine what one of Weir's sources is told to read. The codec of the source's enumerator implements
// it, because a method of the source would be public, and because a wrapper that keeps the enumerator keeps its codec.
type Input interface {
	// DescribeInput returns the input that the job's code names, such as topics and positions, or "" if it is unknown.
	// Snapshots store the text and a finished job compares it, so it must stay the same in later releases.
	DescribeInput() string
	// InputChange compares the input with the stored state of an enumerator that has ended. It returns a clause that
	// describes the difference, or "". It finds what the description lacks, such as the files of a directory, and it
	// serves snapshots without a description.
	InputChange(ctx context.Context, enumerator []byte) (string, error)
	// StartsAtTime reports whether the source is known to begin at the time of --start-at.
	StartsAtTime() bool
}

// InputOf returns the Input of an enumerator's codec, or an Input that knows nothing.
func InputOf(enumeratorCodec any) Input {
	if input, ok := enumeratorCodec.(Input); ok {
		return input
	}
	return unknownInput{}
}

type unknownInput struct{}

func (unknownInput) DescribeInput() string                               { return "" }
func (unknownInput) InputChange(context.Context, []byte) (string, error) { return "", nil }
func (unknownInput) StartsAtTime() bool                                  { return false }
