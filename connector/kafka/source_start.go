package kafka

import (
	"context"
	"fmt"
)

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
