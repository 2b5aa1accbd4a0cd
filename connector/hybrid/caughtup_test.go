package hybrid_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/ratelimit"
)

// confirming is a sequence whose reader confirms the split that it last emitted from.
type confirming struct{ *datagen.Sequence[int64] }

type confirmingReader struct {
	connector.Reader[int64, datagen.Split]
	split string
}

func (c confirming) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, datagen.Split], error) {
	inner, err := c.Sequence.NewReader(ctx)
	return &confirmingReader{Reader: inner}, err
}

func (r *confirmingReader) Poll(out *connector.Output[int64]) (connector.Status, error) {
	status, err := r.Reader.Poll(out)
	r.split = out.SplitID()
	return status, err
}

func (r *confirmingReader) CaughtUp(split string) (time.Time, bool) {
	return time.Unix(7, 0), split == r.split
}

func TestConfirmationsPassThroughHybridAndRateLimit(t *testing.T) {
	numbers := datagen.Source(10_000, func(i int64) int64 { return i })
	source := ratelimit.Limit(hybrid.Then(hybrid.New(numbers), confirming{numbers}), ratelimit.PerSecond(1e9))
	run, err := connectortest.StartSource(source, 1, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	for _, member := range []struct {
		records  int
		confirms bool
	}{{1, false}, {10_001, true}} {
		if err := run.Count(t.Context(), member.records); err != nil {
			t.Fatal(err)
		}
		split := run.Records()[len(run.Records())-1].Split
		if at, ok := connector.CaughtUp(run.Reader(0), split); ok != member.confirms || ok && at.Unix() != 7 {
			t.Errorf("split %s: confirmation %v, %t; want one: %t", split, at, ok, member.confirms)
		}
	}
}
