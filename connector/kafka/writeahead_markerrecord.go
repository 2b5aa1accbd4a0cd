package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/jobcontext"
)

const markerVersion = 1

// markerKey is the key of a marker: a writeahead.Key or a subtaskKey.
type markerKey = fmt.Stringer

// markerValue is the value of a record in the marker topic; see docs/internals/format/kafka-write-ahead.md.
// The key of the record is the string of its markerKey.
type markerValue struct {
	Version int               `json:"version"`
	Marker  writeahead.Marker `json:"marker"`
	// Job, Topic and Bounded let a start find the markers of its job, whatever their lineage.
	Job string `json:"job"`
	// Topic is the sink's topic. It is empty if the sink has none, and in the markers of earlier releases.
	Topic string `json:"topic,omitempty"`
	// Bounded is true if all sources of the job are bounded.
	Bounded bool `json:"bounded,omitempty"`
	// Previous is the marker that the batch has replaced, and Offsets locates the batch's records. Both
	// are optional, and only publishSession.checkLastBatch uses them.
	Previous writeahead.Marker `json:"previous,omitempty"`
	Offsets  lastOffsets       `json:"offsets,omitempty"`
}

// newMarker returns the marker m of the sink. ctx must come from the job.
func (c *sinkConfig) newMarker(ctx context.Context, job string, m writeahead.Marker) markerValue {
	return markerValue{Marker: m, Job: job, Topic: c.topic, Bounded: jobcontext.From(ctx).Input == jobcontext.BoundedInput}
}

// mayConcern reports whether the marker may be of a sink with the topic, which is empty for a sink without one.
func (v markerValue) mayConcern(topic string) bool {
	if v.Topic != "" || topic == "" {
		return v.Topic == topic
	}
	_, wrote := v.Offsets[topic]
	return wrote || len(v.Offsets) == 0
}

func encodeMarker(v markerValue) ([]byte, error) {
	v.Version = markerVersion
	return json.Marshal(v)
}

// decodeMarker returns the marker 0 for nil, which is a tombstone.
func decodeMarker(data []byte) (v markerValue, err error) {
	if data == nil {
		return v, nil
	}
	switch err := newer.Unmarshal(data, markerVersion, &v); {
	case err != nil:
		return markerValue{}, err
	case v.Marker < 1:
		return markerValue{}, errors.New("its marker is missing or not positive")
	}
	return v, nil
}

// writeAheadID returns the transactional id that publishes under a key. Its last part is not a
// number, so ParseTransactionalID rejects it, and neither a two-phase sink nor a tool ends its
// transactions.
func writeAheadID(prefix string, key markerKey) string {
	return prefix + "." + key.String() + ".write-ahead"
}
