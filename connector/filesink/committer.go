package filesink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/jobcontext"
)

// committer gives closed files their final names and records the committed lengths of open files.
// A paused process may repeat any step at any time, so each step is idempotent, and a length record
// is deleted only after a higher record or the final file exists.
type committer struct {
	ctx    connector.CommitterContext
	config *config
	// deadLetterStore is nil if the sink has no dead letters.
	store, deadLetterStore store
	// inherited holds the last known attempt of each lineage that the job had before its checkpoint
	// directory was moved or copied. The next sweep finishes the open files of these lineages.
	inherited map[string]int64
	// recovered is true after the first sweep.
	recovered bool
	// endCleanup is nil until a removal of stale uploads has begun.
	endCleanup func()
	tiny       tinyFiles
	// unmarked holds the folders that await their marker. It is nil until the stored notes have been read.
	unmarked map[string]folderNote
	progress barrierProgress
	// commitNotes is nil until the stored notes have been read.
	commitNotes []commitNote
	// mu guards inherited, the calls of ctx.Count and collected results while several files are being committed.
	mu sync.Mutex
}

func newCommitter(ctx connector.CommitterContext, c *config) (connector.Committer[Committable], error) {
	if c.err != nil {
		return nil, c.err
	}
	m := &committer{ctx: ctx, config: c, store: c.to.open(), inherited: map[string]int64{}}
	if c.deadLetters != nil {
		m.deadLetterStore = c.deadLetters.open()
	}
	return m, nil
}

// Commit implements connector.Committer.
func (c *committer) Commit(ctx context.Context, committables []Committable) error {
	files := slices.DeleteFunc(slices.Clone(committables), Committable.isProgress)
	// Further checkpoints would wait only for many files, or for the earlier parts of an open file.
	hasOpenFile := slices.ContainsFunc(files, func(c Committable) bool { return c.file.Open })
	if len(files) < concurrentFiles && !hasOpenFile {
		jobcontext.From(ctx).DeclareSharedCommit()
	}
	c.tiny.observe(ctx, files, time.Now())
	if err := c.noteCommit(ctx, files); err != nil {
		return err
	}
	if slices.ContainsFunc(committables, Committable.concernsMarkers) {
		return c.commitAndMark(ctx, committables)
	}
	return c.commitFiles(ctx, committables)
}

func (c *committer) commitFiles(ctx context.Context, committables []Committable) error {
	return c.forEach(ctx, committables, func(ctx context.Context, in store, f *fileState) error {
		killpoint.Reach("commit.send")
		commit := c.commitClosed
		if f.Open {
			commit = c.commitOpen
		}
		err := commit(ctx, in, f)
		if err == nil {
			killpoint.Reach("commit.sent")
			connector.ReportProgress(ctx)
		}
		return err
	})
}

// Inspect implements connector.Inspector.
func (c *committer) Inspect(ctx context.Context, committables []Committable) error {
	return c.forEach(ctx, committables, func(ctx context.Context, in store, f *fileState) error {
		_, err := inspect(ctx, in, f)
		return err
	})
}

// forEach calls fn for each committable of a file: in order for one file, and concurrently for different
// files. It continues after errors that are the final outcome of one committable.
func (c *committer) forEach(ctx context.Context, committables []Committable, fn func(context.Context, store, *fileState) error) error {
	var ids []string
	byID := map[string][]int{}
	for i, committable := range committables {
		if committable.isProgress() {
			continue
		}
		f := committable.file
		if f.DeadLetters && c.deadLetterStore == nil {
			return connector.Fatal(fmt.Errorf("the snapshot holds the %s, but the sink has no destination for dead letters; "+
				"run the job once more with its previous filesink.DeadLetters option", committable))
		}
		if byID[f.ID] == nil {
			ids = append(ids, f.ID)
		}
		byID[f.ID] = append(byID[f.ID], i)
	}
	outcomes := make([]error, len(committables))
	err := concurrent.Each(ctx, concurrentFiles, ids, func(ctx context.Context, id string) error {
		for _, i := range byID[id] {
			f, in := &committables[i].file, c.store
			if f.DeadLetters {
				in = c.deadLetterStore
			}
			if err := fn(ctx, in, f); isFinalOutcome(err) {
				outcomes[i] = &connector.CommitError{Index: i, Err: err}
			} else if err != nil {
				return &connector.CommitError{Index: i, Err: err}
			}
		}
		return nil
	})
	return errors.Join(append(outcomes, err)...)
}

func (c *committer) count(counter string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ctx.Count(counter, 1)
}

func isFinalOutcome(err error) bool {
	return errors.Is(err, connector.ErrTransactionLost) || errors.Is(err, connector.ErrTransactionUnknown)
}

func (c *committer) commitClosed(ctx context.Context, in store, f *fileState) error {
	pieces, err := c.publish(ctx, in, f)
	if err != nil {
		return err
	}
	if f.Previous > 0 {
		if err := in.remove(ctx, f.lengthName(f.Previous)); err != nil {
			return err
		}
	}
	return in.removeStaged(ctx, f, pieces)
}

func (c *committer) commitOpen(ctx context.Context, in store, f *fileState) error {
	if attempt, _ := attemptOf(f.ID); f.Lineage != c.ctx.Lineage() || attempt != c.ctx.Attempt() {
		if placed, err := inspect(ctx, in, f); placed || err != nil {
			return err
		}
		if f.Lineage != c.ctx.Lineage() {
			c.mu.Lock()
			c.inherited[f.Lineage] = max(c.inherited[f.Lineage], attempt)
			c.mu.Unlock()
		}
	}
	record, err := json.Marshal(f)
	if err != nil {
		return err
	}
	err = in.put(ctx, f.lengthName(f.Length), record)
	if err == nil {
		killpoint.Reach("filesink.recorded")
		err = in.checkStaged(ctx, f, true)
	}
	if isAbsent(err) {
		// A newer attempt may have finished the file while this process was paused.
		if err := in.remove(ctx, f.lengthName(f.Length)); err != nil {
			return err
		}
		return checkFinal(ctx, in, f, err)
	}
	if err != nil || f.Previous == 0 {
		return err
	}
	return in.remove(ctx, f.lengthName(f.Previous))
}

// publish makes the committed bytes of a file visible under its final name. pieces is as in store.place.
func (c *committer) publish(ctx context.Context, in store, f *fileState) (pieces []string, _ error) {
	size, pieces, err := in.place(ctx, f)
	if isAbsent(err) {
		return nil, checkFinal(ctx, in, f, err) // Another process may have published the file meanwhile.
	}
	if err == nil {
		err = checkSize(in, f, size)
	}
	if err != nil {
		return nil, err
	}
	killpoint.Reach("filesink.placed")
	c.count("filesCommitted")
	return pieces, nil
}

// inspect returns the error that a commit would return, and reports whether the final file exists.
func inspect(ctx context.Context, in store, f *fileState) (placed bool, err error) {
	size, err := in.size(f.finalContext(ctx), f.finalName())
	if err == nil {
		return true, checkSize(in, f, size)
	}
	if !errors.Is(err, errMissing) {
		return false, err
	}
	if err = in.checkStaged(ctx, f, false); isAbsent(err) {
		return true, checkFinal(ctx, in, f, err)
	}
	return false, err
}

// isAbsent reports whether err means that staged data is incomplete.
func isAbsent(err error) bool { return errors.Is(err, errMissing) || errors.Is(err, errTruncated) }

// checkFinal decides the outcome for a file whose staged data is absent.
func checkFinal(ctx context.Context, in store, f *fileState, absent error) error {
	size, err := in.size(f.finalContext(ctx), f.finalName())
	switch {
	case err == nil:
		return checkSize(in, f, size)
	case !errors.Is(err, errMissing):
		return err
	case errors.Is(absent, errTruncated):
		return fmt.Errorf("%w: the staged file %s/%s is shorter than the %d bytes that were synced; restore it from a backup",
			connector.ErrTransactionLost, in, f.stagedName(dataSuffix), f.Length)
	}
	return fmt.Errorf("%w: the file %s/%s does not exist, and its staged data %s is missing or incomplete; "+
		"either a consumer has moved the file, or the staged data was deleted, or the sink's destination has changed, "+
		"or the job runs on a cluster whose machines do not all share the directory; "+
		"put the file back or return to the previous destination",
		connector.ErrTransactionUnknown, in, f.finalName(), f.stagedName(dataSuffix))
}

// checkSize checks the size of a final file. A file that was open may have grown before it ended.
func checkSize(in store, f *fileState, size int64) error {
	if size == f.Length || f.Open && size > f.Length {
		return nil
	}
	return fmt.Errorf("%w: the file %s/%s exists with %d bytes instead of %d, and the sink never overwrites a file; "+
		"move the file away, so that the sink can publish its staged data",
		connector.ErrTransactionUnknown, in, f.finalName(), size, f.Length)
}

// Close implements connector.Committer.
func (c *committer) Close() error {
	c.stopCleanup()
	if c.deadLetterStore == nil {
		return c.store.Close()
	}
	return errors.Join(c.store.Close(), c.deadLetterStore.Close())
}
