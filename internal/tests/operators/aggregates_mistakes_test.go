//go:build long

package operators

import (
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

func TestMistakesAreBuildErrors(t *testing.T) {
	late := stream.NewTag[rec]("late")
	// An error names the file that adds the operator, so the helpers of other files cannot serve here.
	reduce := func(in recs, opts ...stream.Option) recs {
		return stream.Reduce(byKey(in), "r", func(a, _ rec) rec { return a }, opts...)
	}
	dedupe := func(in recs, opts ...stream.Option) recs {
		return stream.Dedupe(byKey(in), "d", time.Hour, append(opts, stream.DedupeInEventTime())...)
	}
	for want, build := range map[string]func(recs) recs{
		"the reduce function is nil": func(in recs) recs { return stream.Reduce(byKey(in), "r", nil) },
		"time to live of 0s is too":  func(in recs) recs { return reduce(in, stream.TimeToLive(0)) },
		"time to live of 1µs is too": func(in recs) recs { return stream.Dedupe(byKey(in), "d", time.Microsecond) },
		"TimeToLive is an option of": func(in recs) recs { return dedupe(in, stream.TimeToLive(time.Hour)) },
		"is an option of Dedupe":     func(in recs) recs { return reduce(in, stream.DedupeInEventTime()) },
		"add DedupeInEventTime":      func(in recs) recs { return stream.Dedupe(byKey(in), "d", time.Hour, stream.LateTo(late)) },
		"LateTo is missing":          func(in recs) recs { return stream.SideOutput(dedupe(in), late) },
		"has no side outputs":        func(in recs) recs { return stream.SideOutput(reduce(in), late) },
		"does not apply to this running-aggregate": func(in recs) recs {
			return stream.RunningAggregate(byKey(in), "summary", statsOf(), statsText, stream.LateTo(late))
		},
		"top 0: it must be at least":  func(in recs) recs { return stream.RunningTop(byKey(in), "top", 0, rec.score, topText) },
		"ranks the records is nil":    func(in recs) recs { return stream.RunningTopFunc(byKey(in), "t", 1, nil, topText) },
		"PartitionBy: the function i": func(in recs) recs { return stream.PartitionBy(in, nil) },
		"the aggregator is nil": func(in recs) recs {
			return stream.RunningAggregate[string, rec, []byte](byKey(in), "a", nil, statsText)
		},
		"agg.Fields has no arguments": func(in recs) recs {
			return stream.RunningAggregate(byKey(in), "a", agg.Fields[rec, stats](), statsText)
		},
		"emit is nil": func(in recs) recs {
			return stream.RunningAggregate[string, rec, []byte, stats, rec](byKey(in), "a", statsOf(), nil)
		},
	} {
		j := stream.NewJob("test")
		stream.Print(build(stream.FromSlice(j, "in", []rec{})), "")
		_, err := j.Build()
		expect.Error(t, err, "aggregates_mistakes_test.go:", want)
	}
}
