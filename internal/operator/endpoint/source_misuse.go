package endpoint

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/contract/misuse"
)

// readerCheck follows the splits of a reader, and warns of polls that can lose records.
type readerCheck struct {
	// open has the splits that the reader has not finished.
	open map[string]splitProgress
	// last is the split of the last poll, which saves a lookup for most polls.
	last string
	// finishes is true once the reader has called FinishSplit.
	finishes    bool
	noMore      bool
	warnedMixed bool
}

type splitProgress uint8

const (
	splitAssigned splitProgress = iota + 1
	splitPolled
	// splitRestored may have nothing left to read, because a reader may keep finished splits in its snapshot.
	splitRestored
)

func (c *readerCheck) add(id string) {
	if c.open == nil {
		c.open = map[string]splitProgress{}
	}
	c.open[id] = splitAssigned
	c.last = ""
}

// markRestored declares that the splits so far come from a snapshot.
func (c *readerCheck) markRestored() {
	for id := range c.open {
		c.open[id] = splitRestored
	}
}

func (c *readerCheck) has(id string) bool { return c.open[id] != 0 }

func (c *readerCheck) finish(id string) {
	c.finishes = true
	delete(c.open, id)
}

func (c *readerCheck) polled(ctx context.Context, out misuse.Output, records int) {
	if id := out.SplitID(); id != c.last && c.has(id) {
		c.open[id] = splitPolled
		c.last = id
	}
	if records == 0 || c.warnedMixed {
		return
	}
	if warning := misuse.MixedSplits(out, records, c.has); warning != "" {
		c.warnedMixed = true
		misuse.Warn(ctx, warning)
	}
}

// ended returns the warning for a poll that has returned End, or "". If a reader never calls FinishSplit, only a split
// that no poll has named is known to be unread.
func (c *readerCheck) ended() string {
	if !c.noMore {
		return misuse.EarlyEnd
	}
	var unread []string
	for id, progress := range c.open {
		if progress == splitAssigned || (progress == splitPolled && c.finishes) {
			unread = append(unread, id)
		}
	}
	if len(unread) == 0 {
		return ""
	}
	slices.Sort(unread)
	return fmt.Sprintf("a reader returned End but has not finished %d of its splits, such as %q, so their remaining "+
		"records are never read; return End only after NoMoreSplits, and after Output.FinishSplit for each split",
		len(unread), unread[0])
}
