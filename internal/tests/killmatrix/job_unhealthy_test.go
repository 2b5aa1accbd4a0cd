//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// The saturated job takes recordTime for each record, and each of its readers reports readerBacklog.
const (
	recordTime    = 10 * time.Millisecond
	readerBacklog = 100_000
)

type row struct{ ID int64 }

type backlogSource struct{ *datagen.Sequence[row] }

func (backlogSource) Bounded() bool { return false }

func (s backlogSource) NewReader(ctx connector.ReaderContext) (connector.Reader[row, datagen.Split], error) {
	ctx.SetGauge("pendingRecords", "", readerBacklog)
	return s.Sequence.NewReader(ctx)
}

// buildUnhealthy builds a job with a problem: "saturated", "failing", "slow-commits", or the URL of a
// database that is unreachable.
func buildUnhealthy(s *stream.Job, problem string) {
	rows := func(opts ...datagen.Option) *datagen.Sequence[row] {
		return datagen.Source(1<<40, func(i int64) row { return row{i} }, opts...)
	}
	discard := funcsink.New(func(context.Context, []row) error { return nil })
	if problem == "saturated" {
		in := stream.Rebalance(stream.From(s, "in", backlogSource{rows()}, watermark.Strategy[row]{}))
		stream.To(stream.Map(in, func(r row) row { <-time.After(recordTime); return r }, stream.ID("slow")), "out", discard)
		return
	}
	in := stream.From(s, "in", rows(datagen.Rate(100)), watermark.Strategy[row]{})
	switch problem {
	case "failing":
		stream.To(stream.TryMap(in, func(r row) (row, error) { return r, errors.New("no price") }), "out", discard)
	case "slow-commits":
		stream.To(in, "out", funcsink.WriteAhead(codec.JSON[row](), func(ctx context.Context, _ []row) error {
			<-ctx.Done()
			return ctx.Err()
		}, funcsink.Timeout(time.Hour)))
	default:
		stream.To(in, "out", postgres.UpsertSink[row]("rows", postgres.URL(problem), postgres.Key("id")))
	}
}
