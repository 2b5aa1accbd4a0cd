//go:build unix && (long || killpoints)

package killmatrix

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
)

// wantNothingLeft checks that the shared files are exactly the files that checkpoints refer to, and
// that the newest checkpoint is complete. Of a checkpoint that a fenced process has published late,
// only _metadata may exist.
func (c *campaign) wantNothingLeft() {
	c.Helper()
	blobs, referred := file.New(c.checkpointDir), map[string]bool{}
	root := os.DirFS(c.checkpointDir)
	found, err := fs.Glob(root, "*/chk-*/"+snapshot.MetadataName)
	if err != nil || len(found) == 0 {
		c.Fatalf("no checkpoint is left: %v", err)
	}
	var newest *snapshot.Metadata
	var at string
	for _, name := range found {
		dir := path.Dir(name)
		m, err := snapshot.Load(c.Context(), blobs, dir)
		if err != nil {
			c.Fatal(err)
		}
		if newest == nil || m.ID > newest.ID {
			newest, at = m, dir
		}
		for _, f := range m.SharedFiles(dir) {
			referred[f] = true
		}
	}
	if err := snapshot.Verify(c.Context(), blobs, at, newest); err != nil {
		c.Error(err)
	}
	left, err := filepath.Glob(filepath.Join(c.checkpointDir, "*", "shared", "*"))
	if err != nil {
		c.Fatal(err)
	}
	for _, full := range left {
		name, err := filepath.Rel(c.checkpointDir, full)
		if err != nil {
			c.Fatal(err)
		}
		if !referred[filepath.ToSlash(name)] {
			c.Errorf("no checkpoint refers to %s", name)
		}
	}
	segments, _ := fs.Glob(root, "*/sinks/*/log/[^.]*") // The storage removes temporary files by their age.
	retained := c.retainedSegments(root)
	if segments = slices.DeleteFunc(segments, func(name string) bool { return retained[name] }); len(segments) > 0 {
		c.Errorf("the write-ahead logs still hold %v", segments)
	}
	if c.onDisk && len(referred) == 0 {
		c.Error("the state is on disk, but the last checkpoint has no shared file")
	}
}

// retainedSegments returns the segments that the records of writeahead.Retain list.
func (c *campaign) retainedSegments(root fs.FS) map[string]bool {
	segments := map[string]bool{}
	names, _ := fs.Glob(root, "*/sinks/*/retained/[^.]*")
	for _, name := range names {
		var record struct {
			Committables []struct {
				Lineage          string
				Attempt, Subtask int
				Segments         []struct{ Number int }
			}
		}
		data, err := fs.ReadFile(root, name)
		if err = errors.Join(err, json.Unmarshal(data, &record)); err != nil {
			c.Fatal(err)
		}
		for _, w := range record.Committables {
			for _, s := range w.Segments {
				segments[path.Join(name, "../../log", fmt.Sprintf("%s-a%d-%d-%d", w.Lineage, w.Attempt, w.Subtask, s.Number))] = true
			}
		}
	}
	return segments
}
