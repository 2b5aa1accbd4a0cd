package filesink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/base/newer"
)

// leftover is what an earlier attempt has left of one file in a staging directory.
type leftover struct {
	store store
	// lengths holds the names of the length records in ascending order, and others the other names.
	lengths, others []string
	// keep is true if the file's writer may belong to a job that is still running.
	keep bool
}

// unfinished returns the highest length record, unless the file has none or is marked as finished.
func (l *leftover) unfinished() (record string, ok bool) {
	if len(l.lengths) == 0 {
		return "", false
	}
	record = l.lengths[len(l.lengths)-1]
	return record, !slices.Contains(l.others, record+finishedSuffix)
}

// Sweep implements connector.Committer. It finishes the open files of earlier attempts at their
// committed lengths, and deletes everything else that these attempts have staged.
func (c *committer) Sweep(ctx context.Context, stillNewest func() error) error {
	killpoint.Reach("sweep.list")
	var notes []string
	if !c.recovered {
		var err error
		if notes, err = c.readNotes(ctx); err != nil {
			return err
		}
	}
	leftovers, err := c.listLeftovers(ctx)
	if err != nil {
		return fmt.Errorf("list the staged files: %w", err)
	}
	killpoint.Reach("sweep.listed")
	if err := stillNewest(); err != nil {
		return err
	}
	killpoint.Reach("sweep.reread")
	// Finishing a file needs space for a copy, so the garbage is deleted first.
	slices.SortStableFunc(leftovers, func(a, b *leftover) int { return min(len(a.lengths), 1) - min(len(b.lengths), 1) })
	if err := removeCopies(ctx, leftovers); err != nil {
		return err
	}
	c.startCleanup(ctx)
	if err := c.resolveAll(ctx, leftovers); err != nil || c.recovered {
		return err
	}
	if err := c.replaceNotes(ctx, notes); err != nil {
		return err
	}
	if err := c.warnOfForeignFiles(ctx, append(slices.Collect(maps.Keys(c.inherited)), c.ctx.Lineage())); err != nil {
		c.ctx.Logger().Warn("cannot look for the open files of other jobs", "error", err)
	}
	clear(c.inherited)
	c.recovered = true
	return nil
}

func (c *committer) listLeftovers(ctx context.Context) (all []*leftover, _ error) {
	// owned holds the last attempt of each lineage whose staged files this job may delete.
	owned := map[string]int64{}
	for _, former := range c.ctx.FormerLineages() {
		owned[former.Lineage] = former.LastAttempt
	}
	if !c.recovered {
		for _, lineage := range c.config.adopted {
			owned[lineage] = math.MaxInt64
		}
	}
	owned[c.ctx.Lineage()] = c.ctx.Attempt() - 1
	lineages := maps.Clone(c.inherited)
	maps.Copy(lineages, owned)
	for _, in := range []store{c.store, c.deadLetterStore} {
		if in == nil {
			continue
		}
		for _, lineage := range slices.Sorted(maps.Keys(lineages)) {
			dir := stagingDir(lineage, c.ctx.Operator())
			names, err := in.list(ctx, dir)
			if err != nil {
				return nil, err
			}
			_, own := owned[lineage]
			all = append(all, groupByFile(leftover{store: in, keep: !own}, dir, names, lineages[lineage])...)
		}
	}
	return all, nil
}

// removeCopies deletes the partial copies of staged data that interrupted sweeps have left. The
// temporary files of length records must stay until their file is published: a paused commit that
// misses its temporary file concludes that the file is finished, and deletes the record.
func removeCopies(ctx context.Context, leftovers []*leftover) error {
	for _, l := range leftovers {
		for _, name := range l.others {
			if l.keep || !strings.HasSuffix(name, tempSuffix) || !strings.Contains(name, dataSuffix+".") {
				continue
			}
			if err := l.store.remove(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// groupByFile returns a copy of template for each file of the attempts up to lastAttempt.
func groupByFile(template leftover, dir string, names []string, lastAttempt int64) (files []*leftover) {
	slices.Sort(names)
	var current string
	for _, name := range names {
		id, _, _ := strings.Cut(strings.TrimPrefix(name, "_"), ".")
		if attempt, ok := attemptOf(id); !ok || attempt > lastAttempt {
			continue
		}
		if id != current {
			current, files = id, append(files, new(template))
		}
		l := files[len(files)-1]
		if strings.HasSuffix(name, lengthSuffix) {
			l.lengths = append(l.lengths, dir+"/"+name)
		} else {
			l.others = append(l.others, dir+"/"+name)
		}
	}
	return files
}

// resolveAll resolves the leftovers, and continues after fatal errors, which concern one file.
func (c *committer) resolveAll(ctx context.Context, leftovers []*leftover) error {
	window := concurrent.Window[*leftover]{Items: concurrentFiles}
	if c.config.to.scheme == nil {
		window.Items = 1 // The disk may have space for only one copy.
	}
	var fatal []error
	err := concurrent.InOrder(ctx, window, leftovers,
		func(ctx context.Context, l *leftover) (struct{}, error) {
			killpoint.Reach("sweep.abort")
			err := c.resolve(ctx, l)
			killpoint.Reach("sweep.aborted")
			return struct{}{}, err
		},
		func(_ *leftover, _ struct{}, err error) error {
			if errors.Is(err, connector.ErrFatal) {
				fatal, err = append(fatal, err), nil
			}
			return err
		})
	return errors.Join(append(fatal, err)...)
}

// resolve publishes the committed part of a file, and then deletes the file's staged entries. The
// highest length record is deleted after the lower records and before the data, so that a sweep
// that follows a crash finds either the same length or no length.
func (c *committer) resolve(ctx context.Context, l *leftover) error {
	if record, ok := l.unfinished(); ok {
		if found, err := c.finish(ctx, l.store, record); !found || err != nil {
			return err
		}
		if l.keep { // A consumer may move the final file, which must then not be published again.
			return l.store.put(ctx, record+finishedSuffix, nil)
		}
	}
	if l.keep {
		return nil
	}
	for _, name := range l.lengths {
		if err := l.store.remove(ctx, name); err != nil {
			return err
		}
	}
	if err := concurrent.Each(ctx, pieceRequests, l.others, l.store.remove); err != nil {
		return err
	}
	if len(l.lengths) == 0 {
		c.count("filesDiscarded")
	}
	return nil
}

// finish publishes the file that a length record describes. found is false if another process has
// deleted the record since the listing.
func (c *committer) finish(ctx context.Context, in store, record string) (found bool, _ error) {
	data, err := in.get(ctx, record)
	if errors.Is(err, errMissing) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	f, err := parseFileState(data)
	if err == nil && (!f.Open || f.lengthName(f.Length) != record) {
		err = errors.New("its content does not match its name")
	}
	if err == nil {
		if err = c.publishLeftOpen(ctx, in, &f); err == nil {
			c.ctx.Logger().Info("finished a file that an earlier attempt left open", "file", in.String()+"/"+f.finalName(), "bytes", f.Length)
			return true, nil
		}
		if !isFinalOutcome(err) {
			return true, err
		}
	}
	return true, connector.Fatal(fmt.Errorf("cannot finish the open file that %s/%s describes: %w", in, record, newer.OrAdvise(err, "to continue without the file's records, delete that record")))
}
