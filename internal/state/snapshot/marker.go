package snapshot

import (
	"encoding/json"
	"fmt"
)

// MarkerName is the name of the commit marker, a file beside a snapshot's _metadata. The
// marker records that all committables of the snapshot are committed. Its format is in
// docs/internals/format/ledger.md.
const MarkerName = "_committed"

// Marker is the content of a commit marker. It identifies its snapshot, because a paused
// attempt can write its marker after its snapshot was deleted and another paused attempt
// has published a superseded snapshot with the same id.
type Marker struct {
	Lineage string `json:"lineage"`
	Attempt int64  `json:"attempt"`
	ID      int64  `json:"id"`
	// Time is when the marker was written, in milliseconds since the epoch.
	Time int64 `json:"time"`
}

// Encode returns the stored form of the marker.
func (m Marker) Encode() []byte {
	return fmt.Appendf(nil, "{\"lineage\": %q, \"attempt\": %d, \"id\": %d, \"time\": %d}\n", m.Lineage, m.Attempt, m.ID, m.Time)
}

// IsMarkerOf reports whether data is a valid commit marker of the given snapshot.
func IsMarkerOf(data []byte, lineage string, attempt, id int64) bool {
	var m Marker
	return json.Unmarshal(data, &m) == nil && m.Lineage == lineage && m.Attempt == attempt && m.ID == id
}
