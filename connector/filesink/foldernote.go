package filesink

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/newer"
)

// folderNote states that a folder has committed data and awaits its marker. Writers have no state, and recovery skips
// the committables that are proven committed, so only the note lets a later attempt find the folder.
type folderNote struct {
	Version int    `json:"version"`
	Folder  string `json:"folder"`
	// Due is as in fileMark.
	Due int64 `json:"due"`
	// Lineage and Attempt are those of a file in the folder.
	Lineage string `json:"lineage"`
	Attempt int64  `json:"attempt"`
}

func noteOf(f *fileState) folderNote {
	attempt, _ := attemptOf(f.ID)
	return folderNote{formatVersion, f.Folder, f.Mark.Due, f.Lineage, attempt}
}

func parseFolderNote(data []byte) (n folderNote, _ error) {
	if err := newer.Unmarshal(data, formatVersion, &n); err != nil {
		return n, err
	}
	return n, checkFolder(n.Folder)
}

// folderNoteDir does not depend on the lineage, so that a job finds its notes after it has moved to another checkpoint
// directory.
func (c *committer) folderNoteDir() string {
	return stagingRoot + "/_folders/" + escapeElement(c.ctx.Job()) + "/" + escapeElement(c.ctx.Operator())
}

func (c *committer) folderNoteName(folder string) string {
	return fmt.Sprintf("%s/_%x%s", c.folderNoteDir(), sha256.Sum256([]byte(folder)), folderSuffix)
}

// readFolderNotes returns the stored notes by folder.
func (c *committer) readFolderNotes(ctx context.Context) (map[string]folderNote, error) {
	dir := c.folderNoteDir()
	names, err := c.store.list(ctx, dir)
	if err != nil {
		return nil, err
	}
	notes := map[string]folderNote{}
	err = concurrent.Each(ctx, concurrentFiles, names, func(ctx context.Context, name string) error {
		if !strings.HasSuffix(name, folderSuffix) {
			return nil
		}
		data, err := c.store.get(ctx, dir+"/"+name)
		if errors.Is(err, errMissing) { // Another process has marked the folder.
			return nil
		}
		if err != nil {
			return err
		}
		note, err := parseFolderNote(data)
		if err != nil {
			err = newer.OrAdvise(err, "delete the note; its folder then gets a marker only if it gets another record")
			return connector.Fatal(fmt.Errorf("%s/%s/%s is unreadable: %w", c.store, dir, name, err))
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		notes[note.Folder] = note
		return nil
	})
	return notes, err
}

// writeFolderNote stores the note for the folder of a file.
func (c *committer) writeFolderNote(ctx context.Context, f *fileState) error {
	data, err := json.Marshal(noteOf(f))
	if err != nil {
		return err
	}
	name := c.folderNoteName(f.Folder)
	if err := c.store.putBeside(ctx, f, name, data); err != nil {
		return err
	}
	// A newer attempt may have marked the folder while this process was paused.
	if marked, err := c.isMarked(ctx, f.Folder); !marked {
		return err
	}
	return c.store.remove(ctx, name)
}
