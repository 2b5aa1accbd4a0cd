package filesink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/storage"
)

// noteDir is the directory of the lineage notes in the sink's checkpoint storage.
const noteDir = "open-files"

// lineageNote states that the attempts of a lineage may have left open files. A job whose
// checkpoint directory was moved gets a new lineage, and the engine passes neither the old lineage
// nor the committables that are proven committed. The note moves with the directory and lets the
// job find these files.
type lineageNote struct {
	Version int    `json:"version"`
	Lineage string `json:"lineage"`
	Attempt int64  `json:"attempt"`
}

func parseLineageNote(data []byte) (n lineageNote, err error) {
	err = newer.Unmarshal(data, formatVersion, &n)
	return n, err
}

// readNotes adds the noted lineages to c.inherited and returns the names of the notes.
func (c *committer) readNotes(ctx context.Context) (names []string, _ error) {
	blobs := c.ctx.SinkStorage()
	err := blobs.List(ctx, noteDir, func(name string, _ int64) error {
		data, err := blobs.Get(ctx, name)
		if errors.Is(err, storage.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		note, err := parseLineageNote(data)
		if err != nil {
			return connector.Fatal(fmt.Errorf("%s/%s is unreadable: %w", blobs, name, newer.OrAdvise(err, "unless the checkpoint directory was moved, delete the note")))
		}
		c.inherited[note.Lineage] = max(c.inherited[note.Lineage], note.Attempt)
		names = append(names, name)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the notes about open files: %w", err)
	}
	return names, nil
}

// replaceNotes writes the note of this attempt and deletes the notes whose files are finished.
func (c *committer) replaceNotes(ctx context.Context, finished []string) error {
	blobs := c.ctx.SinkStorage()
	own := fmt.Sprintf("%s/%s-%d", noteDir, escapeElement(c.ctx.Lineage()), c.ctx.Attempt())
	if c.config.rollAge > 0 {
		note := lineageNote{formatVersion, c.ctx.Lineage(), c.ctx.Attempt()}
		if err := blobs.Put(ctx, own, func(w io.Writer) error { return json.NewEncoder(w).Encode(note) }); err != nil {
			return fmt.Errorf("write the note about open files: %w", err)
		}
	}
	for _, name := range finished {
		if name == own {
			continue
		}
		if err := blobs.Delete(ctx, name); err != nil {
			return fmt.Errorf("delete a note about open files: %w", err)
		}
	}
	return nil
}
