package kafka

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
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

// startsOver reports whether the source applies its start position although it has been restored, and logs that. Its
// topics would otherwise count as newly discovered, and be read from their oldest records.
func (c *sourceConfig) startsOver(ctx connector.EnumeratorContext[Split], restored *Enumeration) bool {
	if restored == nil || len(restored.Known) == 0 || !jobcontext.From(ctx.Context()).NoProgress {
		return false
	}
	if slices.ContainsFunc(restored.Known, func(k Identity) bool { return c.reads(k.Topic) }) {
		return false
	}
	ctx.Logger().Info("the job has only its early checkpoint, and the Kafka source reads none of the topics in it, " +
		"so it applies its start position")
	return true
}
