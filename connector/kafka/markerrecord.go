package kafka

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector/writeahead"
)

const markerVersion = 1

// markerValue is the value of a record in the marker topic; see docs/internals/format/kafka-write-ahead.md.
// The key of the record is the string of its writeahead.Key.
type markerValue struct {
	Version int               `json:"version"`
	Marker  writeahead.Marker `json:"marker"`
	// Job helps operators to find the owner of a marker. The sink does not read it.
	Job string `json:"job"`
}

func encodeMarker(m writeahead.Marker, job string) ([]byte, error) {
	return json.Marshal(markerValue{markerVersion, m, job})
}

// decodeMarker returns 0 for nil, which is a tombstone or the absence of a record.
func decodeMarker(data []byte) (writeahead.Marker, error) {
	if data == nil {
		return 0, nil
	}
	var v markerValue
	switch err := json.Unmarshal(data, &v); {
	case err != nil:
		return 0, err
	case v.Version != markerVersion:
		return 0, fmt.Errorf("it has version %d, and this version of Weir reads version %d", v.Version, markerVersion)
	case v.Marker < 1:
		return 0, errors.New("its marker is missing or not positive")
	}
	return v.Marker, nil
}

// writeAheadID returns the transactional id that publishes under a key. Its last part is not a
// number, so ParseTransactionalID rejects it, and neither a two-phase sink nor a tool ends its
// transactions.
func writeAheadID(prefix string, key writeahead.Key) string {
	return prefix + "." + key.String() + ".write-ahead"
}
