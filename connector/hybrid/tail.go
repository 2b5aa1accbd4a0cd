package hybrid

import (
	"context"
	"errors"
)

// earlyTail is the connector.Tail of a reader until it has begun the last source, whose reader may replace it. Without
// it, a view that is ready after a restore would not wait for that source.
type earlyTail struct{}

func (earlyTail) End(context.Context) (any, error) {
	return nil, errors.New("the hybrid source has not begun to read its last source")
}

func (earlyTail) Reached(any) bool { return false }
