package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/internal/state/hashmap"
)

// inlineInJobs lets the generic code in a job's package inline these functions; see
// docs/internals/generic-code.md. Nothing calls it.
func inlineInJobs(k *operator.Keyed, t *hashmap.Maps, s *hashmap.Slot, r erased.Ref) {
	_ = r.IsNil()
	_ = general.Fits(nil, nil, 0)
	k.Tick(0)
	k.Seek(0)
	_ = k.VisibleWatermark()
	_, _, _, _ = k.Repeats(0), s.Paged(), s.Writable(k.Cursor.Arena), t.WordKey(0)
}

var _ = inlineInJobs
