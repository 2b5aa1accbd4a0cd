package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// jobs must compute the same as those of bench/flink/src/main/java/anchor/Orders.java.
var jobs = []string{"index", "buffer", "sessions", "join", "totals", "reduce", "pattern"}

type order struct {
	ID, Customer, Note string
	TS, Amount         int64
	Payment            bool
}

// mix is the finalizer of SplitMix64.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// index keeps every record of a customer in a map, by id.
type index struct{ byID state.Map[string, order] }

func (x *index) Process(ctx *stream.Ctx[string, int64], o order) error {
	_, found, err := x.byID.Get(o.ID)
	if err != nil {
		return err
	}
	if found {
		ctx.Emit(1)
	}
	return x.byID.Put(o.ID, o)
}

// operator applies one of jobs to s.
func operator(job string, s stream.Stream[order]) stream.Stream[int64] {
	id := func(o order) string { return o.ID }
	customer := func(o order) string { return o.Customer }
	size := func(_ string, _ window.Span, all []order, emit func(int64)) error { emit(int64(len(all))); return nil }
	switch job {
	case "join":
		orders := stream.KeyBy(stream.Filter(s, func(o order) bool { return !o.Payment }), id)
		payments := stream.KeyBy(stream.Filter(s, func(o order) bool { return o.Payment }), id)
		return stream.IntervalJoin(stream.Connect(orders, payments), "op", 0, time.Minute, func(_, _ order) int64 { return 1 })
	case "sessions":
		return stream.Apply(stream.KeyBy(s, customer), "op", window.Session(20*time.Second), size)
	case "buffer":
		return stream.Apply(stream.KeyBy(s, customer), "op", window.Tumbling(5*time.Minute), size)
	case "totals":
		return stream.Aggregate(stream.KeyBy(s, customer), "op", window.Tumbling(time.Minute),
			agg.Sum(func(o order) int64 { return o.Amount }), func(_ string, _ window.Span, sum int64) int64 { return sum })
	case "reduce": // The accumulator is a whole order: the latest, with the sum of all amounts.
		latest := func(a, b order) order {
			sum := a.Amount + b.Amount
			if b.TS > a.TS {
				a = b
			}
			a.Amount = sum
			return a
		}
		return stream.Aggregate(stream.KeyBy(s, customer), "op", window.Tumbling(time.Minute),
			agg.Reduce(latest), func(_ string, _ window.Span, o order) int64 { return o.Amount + o.TS })
	case "pattern":
		p := pattern.Begin("small", func(o order) bool { return o.Amount < 256 }).Times(3).Consecutive().
			Next("large", func(o order) bool { return o.Amount >= 512 }).Within(time.Minute)
		return stream.Match(stream.KeyBy(s, customer), "op", p, func(string, pattern.Match[order]) int64 { return 1 })
	case "index":
		return stream.Process(stream.KeyBy(s, customer), "op", func(r *state.Registry) *index {
			return &index{state.MapIn[string, order](r, "orders")}
		})
	}
	panic("unknown job " + job)
}

// generator returns the function that makes record i. Each source subtask reads share records.
func generator(share int64, customers uint64) func(i int64) order {
	var text strings.Builder
	for i := range uint64(1 << 20) {
		text.WriteByte('a' + byte(mix(i)%26))
	}
	notes := text.String()
	return func(i int64) order {
		h, number, payment := mix(^uint64(i)), i, i&1 == 1
		if payment {
			number -= 50001
		}
		at := h >> 20 % (1<<20 - 100)
		return order{
			ID:       "order-" + strconv.FormatUint(mix(uint64(number)), 16),
			Customer: "customer-" + strconv.FormatUint(mix(uint64(i))%customers, 10),
			Note:     strings.Clone(notes[at : at+100]),
			TS:       i % share / 5, Amount: int64(h & 1023), Payment: payment,
		}
	}
}
