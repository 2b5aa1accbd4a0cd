package writeahead

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage"
)

const publishedVersion = 1

// publishedRecord is what an attempt knows to be published. The committer stores it after each
// batch, so that a later attempt notices a marker that has gone backwards, and so that blocked
// writers notice progress. The destination's marker is never below Marker.
type publishedRecord struct {
	Version int `json:"version"`
	// Lineage is that of the marker's key.
	Lineage string `json:"lineage"`
	Marker  Marker `json:"marker"`
	// Checkpoint is the newest checkpoint that the attempt has published completely, or 0.
	Checkpoint int64 `json:"checkpoint"`
}

// publishedName returns the name of the record that an attempt keeps for the marker of a lineage.
// Each attempt has its own record, so a paused attempt cannot overwrite a newer marker.
func publishedName(lineage string, attempt int64) string {
	return publishedDir + segmentlog.AttemptName(lineage, attempt)
}

// publishedSlots is the largest number of files over which an attempt spreads its record, so that it
// writes no name twice within storage.RewritePause. A batch takes three consecutive requests, so only
// a storage that is much faster than Google Cloud Storage needs all slots.
const publishedSlots = 16

// slotName returns the name of one file of a record. The slots in use begin at 0 and have no gaps.
func slotName(record string, slot int) string {
	if slot == 0 {
		return record
	}
	return fmt.Sprintf("%s-%d", record, slot)
}

func decodePublished(data []byte) (r publishedRecord, err error) {
	err = newer.Unmarshal(data, publishedVersion, &r)
	if err == nil && (r.Marker < 0 || r.Checkpoint < 0 || r.Checkpoint > r.Marker.Checkpoint()) {
		err = errors.New("its marker or its checkpoint is out of range")
	}
	return r, err
}

// readPublished returns the zero record if the blob does not exist.
func readPublished(ctx context.Context, blobs storage.Blobs, name string) (publishedRecord, error) {
	data, err := blobs.Get(ctx, name)
	if errors.Is(err, storage.ErrNotFound) {
		return publishedRecord{}, nil
	}
	if err != nil {
		return publishedRecord{}, err
	}
	r, err := decodePublished(data)
	if err != nil {
		return r, connector.Fatal(fmt.Errorf("cannot read %s: %w", segmentlog.Location(blobs, name), newer.OrAdvise(err, "delete the file if it is corrupt")))
	}
	return r, nil
}

func writePublished(ctx context.Context, blobs storage.Blobs, name string, r publishedRecord) error {
	r.Version = publishedVersion
	err := blobs.Put(ctx, name, func(w io.Writer) error { return json.NewEncoder(w).Encode(r) })
	if err != nil {
		return fmt.Errorf("record the progress of the write-ahead log: %w", err)
	}
	return nil
}

// highestPublished returns the highest marker that any attempt has recorded, by lineage.
func highestPublished(ctx context.Context, blobs storage.Blobs) (map[string]Marker, error) {
	names, err := listNames(ctx, blobs, publishedDir)
	if err != nil {
		return nil, err
	}
	highest := map[string]Marker{}
	err = concurrent.InOrder(ctx, concurrent.Window[string]{Items: storage.MaxRequests}, names,
		func(ctx context.Context, name string) (publishedRecord, error) {
			return readPublished(ctx, blobs, name)
		},
		func(_ string, r publishedRecord, err error) error {
			if err == nil && r.Marker > highest[r.Lineage] {
				highest[r.Lineage] = r.Marker
			}
			return err
		})
	return highest, err
}

// recordedMarkers returns the argument of expiringMarkers.UseRecordedMarkers.
func recordedMarkers(blobs storage.Blobs) func(context.Context, Key) (Marker, error) {
	return func(ctx context.Context, key Key) (Marker, error) {
		highest, err := highestPublished(ctx, blobs)
		return highest[key.Lineage], err
	}
}
