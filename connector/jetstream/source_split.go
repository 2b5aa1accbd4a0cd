package jetstream

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
)

// Split is a subject filter of a stream, with the position in it. docs/internals/format/jetstream.md
// specifies its encoding.
type Split struct{ stored cursor }

// cursor is the content of a Split. Times are Unix nanoseconds on the servers' clocks.
type cursor struct {
	Stream  string `json:"stream"`
	Filter  string `json:"filter"`
	Created int64  `json:"created"`
	Next    int64  `json:"next"`
	// Time is the time of the message Next-1 or of a later message. It is 0 if that is unknown.
	Time int64 `json:"time,omitempty"`
	// Stop is the first sequence that is not read, or 0 if there is none.
	Stop int64 `json:"stop,omitempty"`
	// Holes is how many sequences from Next up to Horizon had no message when the job first started.
	Holes   int64 `json:"holes,omitempty"`
	Horizon int64 `json:"horizon,omitempty"`
	// AtEdge is true until a reader has begun a split that starts at the oldest message of a stream with limits.
	AtEdge bool `json:"atEdge,omitempty"`
}

// SplitID returns the stream and the filter, as in "ORDERS[orders.eu.*]".
func (s Split) SplitID() string { return s.stored.id() }

// Position returns the read position in human-readable form.
func (s Split) Position() string { return fmt.Sprint("sequence ", s.stored.Next) }

// At returns the split at a sequence. It implements splitreader.Split.
func (s Split) At(next, lastTime int64) Split {
	s.stored.Next, s.stored.Time = next, lastTime
	return s
}

func (c *cursor) id() string     { return c.Stream + "[" + c.Filter + "]" }
func (c *cursor) filtered() bool { return c.Filter != allSubjects }
func (c *cursor) ended() bool    { return c.Stop > 0 && c.Next >= c.Stop }

// limit returns the sequence, or Stop if that is lower.
func (c *cursor) limit(sequence int64) int64 {
	if c.Stop > 0 {
		return min(sequence, c.Stop)
	}
	return sequence
}

func (c *cursor) validate() error {
	if c.Stream == "" || !validSubject(c.Filter, true) || c.Next < 1 || c.Stop < 0 || c.Holes < 0 || c.Horizon < 0 {
		return errors.New("a split has an invalid stream, filter or sequence")
	}
	return nil
}

type splitCodec struct{}

func (splitCodec) Format() codec.Format { return codec.Format{ID: "weir.jetstream.split", Version: 1} }

func (splitCodec) Append(dst []byte, s Split) ([]byte, error) { return appendJSON(dst, s.stored) }

func (splitCodec) Decode(src []byte) (s Split, err error) {
	if err = json.Unmarshal(src, &s.stored); err == nil {
		err = s.stored.validate()
	}
	if err != nil {
		return Split{}, fmt.Errorf("decode the split of a JetStream source: %w", err)
	}
	return s, nil
}

// Enumeration is the state of the source's enumerator.
type Enumeration struct{ stored enumeration }

type enumeration struct {
	// Stream, Filters and Bounded are the settings from which the splits were made. Stream is empty before that.
	// Filters and Unassigned include the filters that the source no longer reads.
	Stream     string   `json:"stream,omitempty"`
	Filters    []string `json:"filters,omitempty"`
	Bounded    bool     `json:"bounded,omitempty"`
	Unassigned []cursor `json:"unassigned,omitempty"`
}

func (e *enumeration) started() bool { return e.Stream != "" }

type enumerationCodec struct{}

func (enumerationCodec) Format() codec.Format {
	return codec.Format{ID: "weir.jetstream.enumeration", Version: 1}
}

func (enumerationCodec) Append(dst []byte, e Enumeration) ([]byte, error) {
	return appendJSON(dst, e.stored)
}

func (enumerationCodec) Decode(src []byte) (e Enumeration, err error) {
	err = json.Unmarshal(src, &e.stored)
	for i := 0; i < len(e.stored.Unassigned) && err == nil; i++ {
		err = e.stored.Unassigned[i].validate()
	}
	if err != nil {
		return Enumeration{}, fmt.Errorf("decode the state of a JetStream source: %w", err)
	}
	return e, nil
}

func appendJSON(dst []byte, v any) ([]byte, error) {
	data, err := json.Marshal(v)
	return append(dst, data...), err
}
