package worker

import (
	"errors"
	"fmt"
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/heap"
)

// flushingPart is frozen state whose FlushDirty calls flush.
type flushingPart struct {
	stage.KeyedPart
	flush func() error
}

func (u flushingPart) FlushDirty(bool) error { return u.flush() }

// An encoding error or panic fails the attempt, because every later snapshot would fail too. A disk
// failure may be tolerated.
func TestErrorsOfFlushDirty(t *testing.T) {
	t.Parallel()
	bad := errors.New("no encoding")
	for name, c := range map[string]struct {
		flush  func() error
		failed bool
		fails  bool // whether the attempt fails
	}{
		"well":    {func() error { return nil }, false, false},
		"a codec": {func() error { return bad }, true, true},
		"a panic": {func() error { panic(bad) }, true, true},
		"a disk":  {func() error { return fmt.Errorf("%w: full", heap.ErrTier) }, true, false},
	} {
		err := flushDirty([]stage.Part{{}, {Keyed: flushingPart{flush: c.flush}}}, false)
		var encoding encodeError
		if (err != nil) != c.failed || errors.As(err, &encoding) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}
