package join

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
)

// lateInput handles the records of one input of a join in event time that are late or have no event time.
type lateInput struct {
	operator.Late
	input int
}

func newLateInput(o *operator.Keyed, input int, tags [2]string) lateInput {
	missed := "it arrived on the " + declare.InputNames[input] + " stream after the watermark %s"
	return lateInput{o.NewLate(tags[input], missed, "stream."+declare.LateOptions[input]), input}
}

// newLateRecords returns the first input of a temporal join.
func newLateRecords(o *operator.Keyed, tags [2]string) lateInput {
	const missed = "it arrived on the first stream after the watermark, less the allowed lateness, had reached %s"
	return lateInput{o.NewLate(tags[0], missed, "stream.AllowedLateness, or stream.LateFirstTo"), 0}
}

// newLateVersions returns the second input of a temporal join, whose late records are applied and not dropped.
func newLateVersions(o *operator.Keyed, tags [2]string) lateInput {
	const missed = "it arrived after the records up to %s had been joined, and applies only to later records"
	const remedy = "to receive late versions, use stream.LateSecondTo and stream.SideOutput"
	return lateInput{o.NewLateAs(health.LateVersion, tags[1], missed, remedy), 1}
}

func (l *lateInput) reject(v erased.Ref, ts, watermark int64) error {
	if ts == connector.NoTimestamp {
		return declare.NoTimestamp(l.input)
	}
	l.Add(v, ts, watermark)
	return nil
}
