package datagen_test

import (
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
)

func TestAcceptance(t *testing.T) {
	vals := upTo(23)
	for name, src := range map[string]*datagen.Sequence[int64]{
		"contiguous":  datagen.Source(23, identity),
		"interleaved": datagen.Source(23, identity, datagen.Interleaved()),
		"limited":     datagen.Source(23, identity, datagen.Rate(1e6)),
		"slice":       datagen.FromSlice(vals),
	} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[int64, datagen.Split, datagen.Enumeration]{
				New:  func() connector.Source[int64, datagen.Split, datagen.Enumeration] { return src },
				Want: vals,
				Time: identity,
			})
		})
	}
}
