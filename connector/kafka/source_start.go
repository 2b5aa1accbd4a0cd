package kafka

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/internal/jobcontext"
)

// chooseStart applies --start-at, and logs a StartAt that has no effect. resumes is true if the
// source has stored positions.
func (c *sourceConfig) chooseStart(ctx context.Context, log *slog.Logger, resumes bool) {
	const ignored = "kafka source resumes from its snapshot and ignores kafka.StartAt; to read from that position, start with --fresh or give the source another id"
	first, now := jobcontext.From(ctx).StartPosition, c.start.identity()
	switch was := first.Get(); {
	case !resumes:
		first.Set(now)
	case was == "": // The snapshots of earlier releases lack the position.
		first.Set(now)
		log.Info(ignored, "position", now)
	case was != now:
		log.Warn("the start position has changed, but the "+ignored, "position", now, "first_position", was)
	}
	if at, ok := jobcontext.From(ctx).StartTime.Use(); ok && !resumes {
		c.start = Timestamp(at)
		log.Info("kafka source begins at --start-at, less the out-of-orderness of its watermark strategy", "position", c.start.String())
	}
}

// identity returns a text that differs for different positions. Snapshots store the text.
func (p Position) identity() string {
	text := p.String()
	if p.kind == specific {
		text += fmt.Sprint(" ", p.offsets)
	}
	if p.fallback != nil {
		text += ", or else " + p.fallback.identity()
	}
	return text
}

// truncated returns the splits that begin at the oldest record of a partition whose earlier records
// were deleted.
func (r resolver) truncated(ctx context.Context, splits []Split) (names []string, err error) {
	parts := make([]partition, len(splits))
	for i, s := range splits {
		parts[i] = s.partition()
	}
	oldest, err := r.resolve(ctx, Earliest(), parts)
	if err != nil {
		return nil, fmt.Errorf("list the earliest offsets: %w", err)
	}
	for _, s := range splits {
		if s.Next > 0 && s.Next <= oldest[s.partition()] {
			names = append(names, s.partition().String())
		}
	}
	return names, nil
}
