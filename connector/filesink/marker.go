package filesink

// This file is the committer's part of SuccessMarkers. It follows the committables and not the option, so a restored
// checkpoint gets its markers even if the job no longer has the option.
//
// Invariant: when Commit has succeeded, the folder of each file with a fileMark has a marker or a folderNote.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

const markerName = "_SUCCESS"

// fileMark is the part of a fileState that only SuccessMarkers needs.
type fileMark struct {
	// Due is the last millisecond of the file's folder. That watermark completes the folder.
	Due int64 `json:"due"`
	// Records is the number of records in the file.
	Records int64 `json:"records"`
}

// isSet relies on the rule that a file without records is never committed.
func (m fileMark) isSet() bool { return m.Records > 0 }

// commitAndMark commits files, and then marks the folders that are complete.
func (c *committer) commitAndMark(ctx context.Context, committables []Committable) error {
	added, late, err := c.inspectFolders(ctx, committables)
	if err != nil {
		return fmt.Errorf("look for the folders that await %s: %w", markerName, err)
	}
	outcome := c.commitFiles(ctx, committables)
	if outcome != nil && !isFinalOutcome(outcome) {
		return outcome
	}
	// After a loss, nothing is marked. The notes are still needed, because the job can go on with --accept-loss.
	if outcome == nil {
		c.reportLate(ctx, late)
		for _, committable := range committables {
			if committable.isProgress() {
				c.progress.add(committable.progress)
			}
		}
	}
	if err := c.noteFolders(ctx, added); err != nil {
		return fmt.Errorf("note the folders that await %s: %w", markerName, err)
	}
	if outcome != nil || !slices.ContainsFunc(committables, Committable.isProgress) {
		return outcome
	}
	return c.markFolders(ctx)
}

// inspectFolders returns a file of each folder that has neither a note nor a marker, and the files that are about to
// appear in marked folders.
func (c *committer) inspectFolders(ctx context.Context, all []Committable) (added, late []*fileState, _ error) {
	if c.unmarked == nil {
		notes, err := c.readFolderNotes(ctx)
		if err != nil {
			return nil, nil, err
		}
		c.unmarked = notes
	}
	unknown := map[string][]*fileState{}
	for i := range all {
		f := &all[i].file
		if _, noted := c.unmarked[f.Folder]; f.Mark.isSet() && !noted {
			unknown[f.Folder] = append(unknown[f.Folder], f)
		}
	}
	folders := slices.Collect(maps.Values(unknown))
	err := concurrent.Each(ctx, concurrentFiles, folders, func(ctx context.Context, files []*fileState) error {
		marked, err := c.isMarked(ctx, files[0].Folder)
		if marked {
			files, err = c.unpublished(ctx, files)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if marked {
			late = append(late, files...)
		} else {
			added = append(added, files[0])
		}
		return err
	})
	return added, late, err
}

// unpublished returns the closed files that lack their final name. A recovery also repeats the commits of files that
// have preceded their marker.
func (c *committer) unpublished(ctx context.Context, files []*fileState) (found []*fileState, _ error) {
	for _, f := range files {
		if f.Open {
			continue
		}
		if _, err := c.store.size(f.finalContext(ctx), f.finalName()); errors.Is(err, errMissing) {
			found = append(found, f)
		} else if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// publishLeftOpen publishes a file that an earlier attempt has left open. No file is open when its folder is marked, so
// if the folder has a marker, all records of the file have followed it.
func (c *committer) publishLeftOpen(ctx context.Context, in store, f *fileState) error {
	if _, err := c.publish(ctx, in, f); err != nil || !f.Mark.isSet() {
		return err
	}
	marked, err := c.isMarked(ctx, f.Folder)
	if marked {
		c.reportLate(ctx, []*fileState{f})
	}
	return err
}

// reportLate counts and logs the records of files that have followed the marker of their folder.
func (c *committer) reportLate(ctx context.Context, files []*fileState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range files {
		c.ctx.Count("recordsAfterMarker", f.Mark.Records)
		report := health.DropsOf(ctx, health.AfterMarker)
		report.SetExample(c.store.String()+"/"+f.finalName(), "the records are late, or an earlier run has completed "+
			"the folder; read the folder again, and to wait for late records, raise the bound of the watermark strategy")
		report.Add(f.Mark.Records)
	}
}

// noteFolders adds the folders of files to the folders that await their marker.
func (c *committer) noteFolders(ctx context.Context, files []*fileState) error {
	if err := concurrent.Each(ctx, concurrentFiles, files, c.writeFolderNote); err != nil {
		return err
	}
	for _, f := range files {
		c.unmarked[f.Folder] = noteOf(f)
	}
	return nil
}

// markFolders marks the folders that the newest barrier completes, and deletes their notes.
func (c *committer) markFolders(ctx context.Context) error {
	watermark, barrier := c.progress.watermark(), c.progress.newest
	var complete []string
	for folder, note := range c.unmarked {
		// A paused process that repeats the commit of a drain must not complete the folders of its successor.
		fromSuccessor := note.Lineage == barrier.Lineage && note.Attempt > barrier.Attempt
		if note.Due <= watermark && !fromSuccessor {
			complete = append(complete, folder)
		}
	}
	slices.Sort(complete)
	if err := concurrent.Each(ctx, concurrentFiles, complete, c.mark); err != nil {
		return err
	}
	for _, folder := range complete {
		delete(c.unmarked, folder)
	}
	return nil
}

func (c *committer) mark(ctx context.Context, folder string) error {
	killpoint.Reach("filesink.complete")
	if err := c.store.touch(c.markerContext(ctx, folder), path.Join(folder, markerName)); err != nil {
		return fmt.Errorf("mark the folder %s/%s as complete: %w", c.store, folder, err)
	}
	killpoint.Reach("filesink.marked")
	c.count("foldersMarked")
	connector.ReportProgress(ctx)
	return c.store.remove(ctx, c.folderNoteName(folder))
}

func (c *committer) isMarked(ctx context.Context, folder string) (bool, error) {
	_, err := c.store.size(c.markerContext(ctx, folder), path.Join(folder, markerName))
	if errors.Is(err, errMissing) {
		return false, nil
	}
	return err == nil, err
}

// markerContext is fileState.finalContext for a marker.
func (c *committer) markerContext(ctx context.Context, folder string) context.Context {
	if c.config.to.escapes(folder) {
		return storage.WithVerbatimNames(ctx)
	}
	return ctx
}
