package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/humanize"
)

// A consumer passes over deleted messages without a word. Without a filter, every sequence that it leaves
// out is deleted. With a filter, the fetcher asks afterwards which of those sequences the stream still has.

const (
	// gapCheckInterval is the least time between two such requests.
	gapCheckInterval = 10 * time.Millisecond
	// holeCost lengthens that time for each sequence that the server had to list.
	holeCost = time.Microsecond
	// maxListedHoles is the most deleted sequences that the server is asked to list.
	maxListedHoles = 1 << 20
	// edgeTime is how long a split with a filter may take to get ahead of the stream's limits.
	edgeTime = 2 * time.Second
)

// span is the sequences from one up to, but not including, another.
type span struct{ from, to int64 }

type gapState struct {
	nextCheck time.Time
	// edgeUntil is when the cursor stops being AtEdge.
	edgeUntil time.Time
	// holes is the last list of the deleted sequences after the stream's first, in order.
	holes          []uint64
	warnedUnlisted bool
	// sparse is the stream's isSparse. waited is true if the consumer has delivered nothing since it was at the end.
	sparse, waited bool
}

// pass moves the cursor over the messages and on to end, unless messages are missing on the way.
func (f *fetcher) pass(ctx context.Context, messages []delivery, end int64) (err error) {
	c := f.cursor
	if c.AtEdge && f.gaps.edgeUntil.IsZero() {
		f.gaps.edgeUntil = time.Now().Add(edgeTime)
	}
	c.AtEdge = c.AtEdge && time.Now().Before(f.gaps.edgeUntil)
	gaps := gapsBetween(c.Next, messages, end)
	if len(gaps) > 0 && (c.filtered() || c.AtEdge || f.gaps.sparse) {
		if gaps, err = f.deletedAmong(ctx, gaps, &c); err != nil {
			return err
		}
	}
	passed := []stretch{{end: c.Next + 1, holes: f.cursor.Holes - c.Holes}}
	var missing, firstMissing int64
	for _, g := range gaps {
		known := min(c.Holes, max(0, min(g.to, c.Horizon)-g.from))
		if known > 0 {
			c.Holes, passed = c.Holes-known, append(passed, stretch{end: g.to, holes: known})
		}
		if missing == 0 {
			firstMissing = g.from
		}
		missing += g.to - g.from - known
	}
	if missing > 0 {
		if err := f.reportMissing(missing, firstMissing); err != nil {
			return err
		}
	}
	for _, s := range append(passed, stretch{end: end, messages: int64(len(messages))}) {
		f.progress.add(s)
	}
	c.Next, c.AtEdge = end, c.AtEdge && c.filtered() && len(messages) > 0
	f.cursor = c
	return nil
}

func gapsBetween(next int64, messages []delivery, end int64) (gaps []span) {
	for _, d := range messages {
		if d.sequence > next {
			gaps = append(gaps, span{next, d.sequence})
		}
		next = d.sequence + 1
	}
	if end > next {
		gaps = append(gaps, span{next, end})
	}
	return gaps
}

// deletedAmong returns the parts of the gaps that have no message. It leaves out what the limits of a
// full stream have deleted while a cursor AtEdge began, because no job could start on such a stream otherwise.
func (f *fetcher) deletedAmong(ctx context.Context, gaps []span, c *cursor) (deleted []span, err error) {
	backoff.Sleep(ctx, time.Until(f.gaps.nextCheck))
	f.gaps.nextCheck = time.Now().Add(gapCheckInterval)
	info, err := f.checkStream(ctx)
	if err == nil && c.filtered() && !f.gaps.sparse {
		info, err = f.listHoles(ctx, info)
	}
	if err != nil {
		return nil, err
	}
	if f.gaps.sparse {
		gaps, c.Holes = f.trimmedFromMirror(gaps, info), 0
	}
	first, trimmed := firstOf(info), int64(0)
	for _, g := range gaps {
		if head := min(g.to, first); g.from < head {
			if c.AtEdge {
				trimmed += head - g.from
			} else {
				deleted = append(deleted, span{g.from, head})
			}
			g.from = head
		}
		if !c.filtered() {
			deleted = append(deleted, g)
			continue
		}
		for _, hole := range holesIn(f.gaps.holes, g) {
			deleted = append(deleted, span{int64(hole), int64(hole) + 1})
		}
	}
	if trimmed > 0 {
		c.Holes = min(c.Holes, int64(info.State.NumDeleted))
		f.reader.ctx.Logger().Warn("the stream has deleted its oldest messages while the JetStream source began to read them", "split", c.id(), "messages", trimmed)
	}
	return deleted, nil
}

// listHoles updates the list of holes, and returns the description of the stream to which the list belongs.
func (f *fetcher) listHoles(ctx context.Context, info *natsjs.StreamInfo) (*natsjs.StreamInfo, error) {
	g := &f.gaps
	// A hole stays a hole, so a list of the right length is current.
	g.holes = holesIn(g.holes, span{firstOf(info), endOf(info)})
	if len(g.holes) == info.State.NumDeleted {
		return info, nil
	}
	if info.State.NumDeleted > maxListedHoles {
		problem := fmt.Sprintf("the stream %s has %d deleted messages between its others, too many to check whether the filter %s misses any", f.cursor.Stream, info.State.NumDeleted, f.cursor.Filter)
		if !f.reader.config.skipMissing {
			return nil, fatalf("%s; read the stream without jetstream.Subjects, or add jetstream.SkipMissing", problem)
		}
		if !g.warnedUnlisted {
			g.warnedUnlisted = true
			f.reader.ctx.Logger().Warn(problem)
		}
		return info, nil
	}
	info, err := f.reader.conn.streamInfo(ctx, natsjs.WithDeletedDetails(true))
	if err == nil {
		err = f.checkInfo(ctx, info)
	}
	if err == nil {
		g.holes = slices.Sorted(slices.Values(info.State.Deleted))
		g.nextCheck = g.nextCheck.Add(holeCost * time.Duration(len(g.holes)))
	}
	return info, err
}

// holesIn returns the part of a sorted list that is within s.
func holesIn(holes []uint64, s span) []uint64 {
	from, _ := slices.BinarySearch(holes, uint64(s.from))
	to, _ := slices.BinarySearch(holes, uint64(s.to))
	return holes[from:max(from, to)]
}

// countHoles sets Holes and Horizon of the cursor at which a job first starts.
func countHoles(ctx context.Context, conn *connection, info *natsjs.StreamInfo, c *cursor) (err error) {
	horizon := c.limit(endOf(info))
	if info.State.NumDeleted == 0 || horizon <= c.Next || isSparse(info) {
		return nil
	}
	c.Holes, c.Horizon = int64(info.State.NumDeleted), horizon
	if whole := c.Next <= firstOf(info) && horizon == endOf(info); whole || c.Holes > maxListedHoles {
		return nil
	}
	if info, err = conn.streamInfo(ctx, natsjs.WithDeletedDetails(true)); err == nil {
		c.Holes = int64(len(holesIn(slices.Sorted(slices.Values(info.State.Deleted)), span{c.Next, horizon})))
	}
	return err
}

var errMissing = errors.New("the stream has deleted messages before the source has read them, and the source has jetstream.SkipMissing")

func (f *fetcher) reportMissing(n, near int64) error {
	c := &f.cursor
	if f.reader.config.skipMissing {
		f.reader.ctx.Count("messagesMissing", n)
		connector.ReportSkipped(f.reader.ctx, n, recordName(c, near), errMissing)
		return nil
	}
	subjects := ""
	if c.filtered() {
		subjects = " Their subjects are unknown and may match " + c.Filter + "."
	}
	if f.gaps.sparse {
		subjects += " The number includes the sequences that the mirror's filter has left out, which may be all of them."
	}
	return fatalf("the stream %s has deleted %s near sequence %d that the source has not read, by its limits, a purge or a request.%s "+
		"To continue without them, add jetstream.SkipMissing to the source, or start with --fresh. To prevent this, raise the stream's limits; "+
		"max_msgs_per_subject also deletes the markers of Weir's sinks", c.Stream, humanize.Count(n, "message"), near, subjects)
}
