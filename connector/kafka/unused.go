package kafka

import (
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
)

type abilities = ability.Declaration

// declareFunc gives a SourceFunc the build warnings of the options for tombstones, which only a codec needs.
func (c *sourceConfig) declareFunc(source any) abilities {
	const noEffect = " has no effect on kafka.SourceFunc, whose function also receives the tombstones; " +
		"remove the option, and handle a nil Value in the function"
	var private ability.Private
	switch c.tombstones {
	case skipTombstones:
		private.Warnings = []string{"kafka.SkipTombstones" + noEffect}
	case decodeTombstones:
		private.Warnings = []string{"kafka.DecodeTombstones" + noEffect}
	}
	return ability.Declare(source, private)
}

// declare gives a TopicSink the build warnings of the options that need transactions. A WriteAheadSink is another
// type, and does not inherit them.
func (c *sinkConfig) declare(sink any) abilities {
	private := ability.Private{RecordUse: ability.OnlyEncodes}
	if c.witness && !c.twoPhase {
		private.Warnings = append(private.Warnings, "kafka.Witness has no effect without kafka.TwoPhase; remove the option")
	}
	if c.timeout != defaultTransactionTimeout && c.delivery != connector.ExactlyOnce {
		private.Warnings = append(private.Warnings, "kafka.TransactionTimeout has no effect on a sink without transactions; add kafka.ExactlyOnce, or remove the option")
	}
	return ability.Declare(sink, private)
}
