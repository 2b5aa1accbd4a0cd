//go:build long && cgo && !race

package age

import (
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// replayed multiplies event time by speed, as a replay does.
func replayed(speed int64, q query) query {
	return func(in records) records {
		at := func(r record) time.Time {
			return time.UnixMilli(speed * life.Milliseconds() * r.N / (lifeSteps * *perStep))
		}
		return q(stream.AssignEventTime(in, "replay", watermark.Bounded(0, at)))
	}
}

func eventTimeValue(d time.Duration) func(*state.Registry) keeper {
	return func(r *state.Registry) keeper {
		value := state.ValueIn[record](r, "value", state.TTL(d, state.InEventTime))
		return keeper{store: func(_ *call, r record) error { return value.Set(r) }}
	}
}

func eventTimeList(r *state.Registry) keeper {
	list := state.ListIn[record](r, "list", state.TTL(life, state.InEventTime))
	return keeper{store: func(_ *call, r record) error { return list.Add(r) }}
}

func eventTimeMap(r *state.Registry) keeper {
	entries := state.MapIn[string, record](r, "map", state.TTL(life, state.InEventTime))
	return keeper{store: func(_ *call, r record) error { return entries.Put(r.Key, r) }}
}

// farAhead dates the first record of each shard years ahead, without an effect on the watermark.
type farAhead struct{}

func (farAhead) Process(ctx *stream.Ctx[stream.NoKey, record], r record) error {
	if r.N < 4 {
		ctx.EmitAt(r, time.Now().AddDate(50, 0, 0))
	} else {
		ctx.Emit(r)
	}
	return nil
}

func eventTTLFeatures() []feature {
	const speed = 1000
	return append([]feature{
		operator("values in event time", process(byRecord, eventTimeValue(life))),
	}, variations([]feature{
		operator("values in a replay", replayed(speed, process(byRecord, eventTimeValue(speed*life)))),
		operator("maps in event time", process(byVisit, eventTimeMap)),
		spilling("abandoned spilled maps in event time", process(byDay, eventTimeMap)),
		spilling("lists in event time behind a wrong clock", func(in records) records {
			dated := stream.ProcessUnkeyed(in, "dates", func(*state.Registry) farAhead { return farAhead{} })
			return process(byShard, eventTimeList)(dated)
		}),
	})...)
}
