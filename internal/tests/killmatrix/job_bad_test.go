//go:build unix && (long || killpoints)

package killmatrix

import (
	"errors"
	"time"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// The Value of a reading of the job with bad records selects its defect. Other values have none.
const (
	lacksTime = iota
	failsMap
	failsKey
	failsProcess
)

// failsIn holds the id of the operator that sets aside the readings with each defect.
var failsIn = map[int64]string{lacksTime: "in", failsMap: "map-2", failsKey: "count", failsProcess: "count"}

func badReading(i int64) reading { return reading{Index: i, Key: i % keys, Value: i % 13, At: i} }

// buildWithBadRecords numbers the readings without a defect.
func (p *program) buildWithBadRecords(s *stream.Job) {
	times := watermark.Bounded(disorder, func(r reading) time.Time {
		if r.Value == lacksTime {
			return time.Time{}
		}
		return r.time()
	})
	in := stream.From(s, "in", datagen.Source(p.records, badReading, datagen.Rate(p.badRate)), times)
	mapped := stream.Map(in, func(r reading) reading {
		if r.Value == failsMap {
			panic("no mapping")
		}
		return r
	})
	keyed := stream.KeyBy(mapped, func(r reading) int64 {
		if r.Value == failsKey {
			panic("no key")
		}
		return r.Key
	})
	numbers := stream.Process(keyed, "count", func(r *state.Registry) *checkingCounter {
		return &checkingCounter{counter{n: state.ValueIn[int64](r, "n"), fail: &p.fail}}
	})
	stream.To(numbers, "numbered", filesink.New(filesink.Local(p.target), filesink.JSONLines[numbered]()))
}

type checkingCounter struct{ counter }

func (c *checkingCounter) Process(ctx *stream.Ctx[int64, numbered], r reading) error {
	if r.Value == failsProcess {
		return errors.New("no number")
	}
	return c.counter.Process(ctx, r)
}
