//go:build long

package randomjobs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

var (
	errUnavailable = errors.New("the service is unavailable")
	errRefused     = errors.New("the service refuses the record")
	failedCalls    = stream.NewTag[stream.AsyncFailure[record]]("failed calls")
)

func (v record) isRefused() bool { return v.ID%11 == 0 }

// unreliableCall is down for each key in one period out of three. It also hangs for some records in half of the periods.
func unreliableCall(ctx context.Context, v record) (record, error) {
	period := time.Now().UnixMilli() / 300
	switch {
	case (period+v.Key)%3 == 0:
		return v, errUnavailable
	case v.ID%29 == 0 && period%2 == 0:
		<-ctx.Done()
		return v, ctx.Err()
	case v.isRefused():
		return v, errRefused
	}
	return v, nil
}

// drawRetryLater passes its input on, because no operator that needs event time may follow the calls. Their outcomes go
// to the sink of the table, with their numbers: each record has one, and the results of a key keep their order.
func drawRetryLater(r *rand.Rand) operator {
	limit, maxWaiting := pick(r, 1, 4, 100), pick(r, 30, 1_000_000)
	describe := func(v record, outcome string) row { return row{Key: v.ID, Value: &record{Key: v.Key, Text: outcome}} }
	return operator{
		about: fmt.Sprint("retries later, limit ", limit, ", at most ", maxWaiting, " waiting"),
		build: func(s site) records {
			numbered := stream.Process(byKey(s.in[0]), s.id+"-number", newSequencer)
			results := stream.KeyedAsyncMap(byKey(numbered), s.id+"-call", unreliableCall,
				stream.AsyncRetryLater(1000*time.Hour, maxWaiting), stream.AsyncLimit(limit), stream.AsyncTimeout(50*ms),
				stream.AsyncRetry{Delay: 20 * ms, MaxDelay: 130 * ms, If: func(err error) bool { return errors.Is(err, errUnavailable) }},
				stream.AsyncFailuresTo(failedCalls))
			renumbered := stream.Process(byKey(results), s.id+"-renumber", newSequencer)
			outcomes := stream.Union(
				stream.Map(renumbered, func(v record) row { return describe(v, v.Text) }),
				stream.Map(stream.SideOutput(results, failedCalls), func(f stream.AsyncFailure[record]) row {
					return describe(f.Record, f.ErrText)
				}))
			stream.To(outcomes, s.id+"-outcomes", s.rows)
			return stream.Map(s.in[0], record.derived)
		},
		check: func(o outcome) error {
			got := mapped(o.rows, func(u row) record { return record{Key: u.Value.Key, At: u.Key, Text: u.Value.Text} })
			return errors.Join(passesAll(o), same(got, mapped(o.in[0], func(v record) record {
				if v.isRefused() {
					return record{Key: v.Key, At: v.ID, Text: errRefused.Error()}
				}
				return record{Key: v.Key, At: v.ID, Text: inOrder}
			})))
		},
	}
}

const inOrder = "in order"

// sequencer numbers the records of each key that the service accepts. It replaces the number of an earlier sequencer
// by inOrder if both agree.
type sequencer struct{ count state.Value[int64] }

func newSequencer(r *state.Registry) *sequencer { return &sequencer{state.ValueIn[int64](r, "count")} }

func (s *sequencer) Process(c *keyedCtx, v record) error {
	n, err := s.count.Get()
	if number := fmt.Sprint("number ", n); v.Text == number {
		v.Text = inOrder
	} else {
		v.Text = number
	}
	c.Emit(v)
	if err != nil || v.isRefused() {
		return err
	}
	return s.count.Set(n + 1)
}
