package observe

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/health"
)

// retainedWAL finds the sources for which a database keeps much of its write-ahead log.
func (f *facts) retainedWAL() (all []rest.Finding) {
	for _, o := range f.Operators {
		retained, limit := f.gauge(o.ID, health.RetainedWALGauge), f.gauge(o.ID, health.WALLimitGauge)
		if retained < cmp.Or(limit/2, largeWAL) {
			continue
		}
		x := rest.Finding{
			Level: rest.LevelWarning, Rule: "retained-wal", Operator: o.ID,
			Summary: fmt.Sprintf("Retaining WAL: the database keeps %s for %s", humanize.BinarySize(retained), f.name(o.ID)),
			Advice: "The slot follows the oldest retained checkpoint, once the snapshot is read. " +
				"Check that the job keeps up and that no transaction stays open, or shorten the checkpoint interval.",
		}
		if limit > 0 {
			x.Summary += ", and invalidates the slot at " + humanize.BinarySize(limit)
		}
		all = append(all, x)
	}
	return all
}
