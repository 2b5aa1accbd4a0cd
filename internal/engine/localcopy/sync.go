package localcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// restorePause is the time without a read after which a restore counts as over, unless a checkpoint
	// completes earlier. A job with hourly checkpoints thus does not wait an hour for its verification.
	restorePause = 10 * time.Second
	// closeGrace is how long Close waits for the verification. A short run completes its only checkpoint at its
	// end, and would otherwise never verify anything. At 80 MB/s, each such run verifies 160 MB.
	closeGrace = 2 * time.Second
	// maxRetryDelay limits the growing delay after a failure, each of which may waste a download.
	maxRetryDelay = time.Minute
)

// keepInSync verifies the originals for which the copy has stood in, and fetches the files that the
// copy lacks, until ctx ends. It leaves the link to the job: it does not begin during a restore, and
// sends one request at a time.
func (c *Copy) keepInSync(ctx context.Context) {
	retry := health.NewRetry(ctx, "comparing the local copy with the storage")
	delay := backoff.New(time.Second, maxRetryDelay)
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.unchecked:
		case <-again:
		}
		if wait := c.untilRestored(); wait > 0 {
			again = time.After(wait)
			continue
		}
		err := cmp.Or(c.verifyOriginals(ctx), c.refill(ctx))
		if err == nil {
			retry.Succeeded()
			delay = backoff.New(time.Second, maxRetryDelay)
			continue
		}
		retry.Failed(c.cfg.Blobs.String(), err)
		if !delay.Wait(ctx) {
			return
		}
		c.unchecked.raise()
	}
}

// untilRestored returns the time that remains until the restore counts as over.
func (c *Copy) untilRestored() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.completed != 0 {
		return 0
	}
	return time.Until(c.lastRead.Add(restorePause))
}

// refill fetches the missing shared files of the last completed checkpoint. Later checkpoints may refer
// to them for days, while they replace all other files.
func (c *Copy) refill(ctx context.Context) error {
	id, files := c.lastCompleted()
	if id == 0 {
		return nil
	}
	missing := c.folder.missing(files)
	if len(missing) == 0 {
		c.writing.Succeeded()
	}
	for key, it := range missing {
		if !snapshot.IsShared(it.Name) || !c.needs(key) || c.IsLost(it.blob()) || c.untilRestored() > 0 {
			continue
		}
		switch err := c.fetch(ctx, it); {
		case isCorrupt(err):
			c.markLost(it, err)
		case err != nil && !errors.Is(err, storage.ErrNotFound):
			return err
		}
	}
	return nil
}

// verifyOriginals returns the first failure, but tries all files. Their order is random, so that runs
// which are too short for all files do not always verify the same ones.
func (c *Copy) verifyOriginals(ctx context.Context) (first error) {
	c.mu.Lock()
	files := maps.Clone(c.unverified)
	c.mu.Unlock()
	for key, it := range files {
		if c.untilRestored() > 0 {
			break
		}
		err := c.verifyOriginal(ctx, it)
		if isCorrupt(err) {
			err = c.repair(ctx, it)
		}
		// Retention may have deleted the file. Otherwise the next checkpoint notices that it is gone.
		if err != nil && !errors.Is(err, storage.ErrNotFound) {
			first = cmp.Or(first, fmt.Errorf("verify %s: %w", it.blob(), err))
			continue
		}
		c.mu.Lock()
		delete(c.unverified, key)
		if !c.newest.has(key) {
			c.untidy.raise()
		}
		c.mu.Unlock()
		c.checked.raise()
	}
	return first
}

// awaitVerification waits up to closeGrace for the originals on which a checkpoint of this process builds.
func (c *Copy) awaitVerification() {
	timeout := time.After(closeGrace)
	for c.inheritedUnverified() > 0 {
		select {
		case <-c.checked:
		case <-timeout:
			c.cfg.Logger.Info("the run was too short to verify all checkpoint files that it restored from the "+
				"local copy; if all runs are this short, check the storage with weir checkpoints --verify",
				"files", c.inheritedUnverified())
			return
		}
	}
}

// inheritedUnverified counts the files of the last completed checkpoint whose originals are not verified.
func (c *Copy) inheritedUnverified() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.unverified {
		if c.completed != 0 && c.newest.has(key) {
			n++
		}
	}
	return n
}

func (c *Copy) verifyOriginal(ctx context.Context, it item) error {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	err := c.download(ctx, it, sum)
	if err == nil && sum.Sum32() != it.CRC {
		return snapshot.ErrChecksum
	}
	return err
}

// repair replaces a corrupt original with the local file, or marks it as lost.
func (c *Copy) repair(ctx context.Context, it item) error {
	if !snapshot.IsShared(it.Name) { // If the job's directory was emptied, another lineage may use the name.
		m, err := snapshot.Load(ctx, c.cfg.Blobs, it.dir)
		if err != nil || !itemsOf(m.Lineage, it.dir, m.Files).has(it.key) {
			return err
		}
	}
	if err := c.writeLocal(ctx, io.Discard, it); err != nil {
		if ctx.Err() == nil {
			c.markLost(it, err)
		}
		return ctx.Err()
	}
	if err := c.rewrite(ctx, it); err != nil || it.Pack == "" {
		return err
	}
	// Another worker may have written the same pack meanwhile, to repair another part of it.
	backoff.Sleep(ctx, storage.RewritePause)
	return c.verifyOriginal(ctx, it)
}

// rewrite writes the blob of an item again. The other parts of a pack stay as they are.
func (c *Copy) rewrite(ctx context.Context, it item) error {
	before, after := make([]byte, it.Offset), []byte(nil)
	if it.Pack != "" {
		pack, err := c.cfg.Blobs.Get(ctx, it.blob())
		if err != nil {
			return err
		}
		copy(before, pack)
		after = pack[min(it.Offset+it.Size, int64(len(pack))):]
	}
	err := c.cfg.Blobs.Put(ctx, it.blob(), func(w io.Writer) error {
		if _, err := w.Write(before); err != nil {
			return err
		}
		if err := c.writeLocal(ctx, w, it); err != nil {
			return err
		}
		_, err := w.Write(after)
		return err
	})
	if err == nil {
		c.cfg.Logger.Warn("a checkpoint file was corrupt, and was written again from the local copy; check the storage",
			"file", it.blob(), "storage", c.cfg.Blobs.String())
	}
	return err
}

// writeLocal writes the verified content of an item's local file to w.
func (c *Copy) writeLocal(ctx context.Context, w io.Writer, it item) error {
	return writeChunks(w, it.Size, func(off, n int64) ([]byte, error) {
		data, err := c.readLocal(it, off, n)
		return data, cmp.Or(ctx.Err(), err)
	})
}

func (c *Copy) markLost(it item, cause error) {
	c.mu.Lock()
	c.lost[it.blob()] = true
	c.mu.Unlock()
	c.cfg.Logger.Warn("a checkpoint file is corrupt, and the local copy cannot replace it; "+
		"the next checkpoint writes its state again, so keep the job running until then",
		"file", it.blob(), "storage", c.cfg.Blobs.String(), "error", cause)
}

// IsLost reports whether a blob is known to be corrupt. New checkpoints must not refer to it.
func (c *Copy) IsLost(blob string) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost[blob]
}
