package main

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

type (
	records = stream.Stream[Record]
	keyed   = stream.Keyed[string, Record]
	// shape adds operators or a sink to the job, and returns their output.
	shape func(in records, id string) records
)

func keyOf(r Record) string    { return r.Key }
func indexOf(r Record) int64   { return r.Index }
func groupOf(r Record) string  { return strconv.FormatInt(r.Index/4, 10) }
func isOdd(r Record) bool      { return r.Index%2 == 1 }
func isEven(r Record) bool     { return r.Index%2 == 0 }
func first(a, _ Record) Record { return a }
func byKey(in records) keyed   { return stream.KeyBy(in, keyOf) }
func byGroup(in records) keyed { return stream.KeyBy(in, groupOf) }

func total(key string, _ window.Span, sum int64) Record { return Record{Key: key, Index: sum} }

// halves returns the odd and the even records, as the inputs of a join.
func halves(in records) stream.Connected[keyed, keyed] {
	one := stream.Parallelism(1)
	return stream.Connect(byGroup(stream.Filter(in, isOdd, one)), byGroup(stream.Filter(in, isEven, one)))
}

// knownShapes returns the shapes by name. Their state lives for -life steps, except in "values".
func (m *machine) knownShapes() map[string]shape {
	span, ttl := time.Duration(m.life)*time.Hour, time.Duration(m.life)*m.pace
	return map[string]shape{
		"none": func(in records, _ string) records { return in },
		"values": func(in records, id string) records {
			for n := range m.operators {
				in = keepLast(in, fmt.Sprint(id, n))
			}
			return in
		},
		"timers": m.keepUntilTimer,
		"ttl": func(in records, id string) records {
			return keepLast(in, id, state.TTL(ttl, state.CleanupIncremental(m.cleanup)))
		},
		"ttlmap": func(in records, id string) records {
			byDigit := stream.KeyBy(in, func(r Record) string { return r.Key[len(r.Key)-1:] })
			return stream.Process(byDigit, id, func(r *state.Registry) *mapKeeper {
				return &mapKeeper{all: state.MapIn[string, Record](r, "all", state.TTL(ttl))}
			})
		},
		"dedupe": func(in records, id string) records { return stream.Dedupe(byKey(in), id, ttl) },
		"eventdedupe": func(in records, id string) records {
			return stream.Dedupe(byKey(in), id, span, stream.DedupeInEventTime())
		},
		"tumbling": func(in records, id string) records {
			return stream.Aggregate(byKey(in), id, window.Tumbling(span), agg.Sum(indexOf), total)
		},
		"sliding": func(in records, id string) records {
			late := stream.AllowedLateness(time.Hour)
			return stream.Aggregate(byGroup(in), id, window.Sliding(span, span/2), agg.Sum(indexOf), total, late)
		},
		"sessions": func(in records, id string) records {
			return stream.Apply(byGroup(in), id, window.Session(span), emitFirst)
		},
		"join":     func(in records, id string) records { return stream.IntervalJoin(halves(in), id, -span, span, first) },
		"temporal": func(in records, id string) records { return stream.TemporalJoin(halves(in), id, span, first) },
		"latest":   func(in records, id string) records { return stream.LatestJoin(halves(in), id, ttl, first) },
		"pattern": func(in records, id string) records {
			p := pattern.Begin("odd", isOdd).FollowedBy("even", isEven).Within(span)
			odd := func(_ string, match pattern.Match[Record]) Record { return match.First("odd") }
			return stream.Match(byGroup(in), id, p, odd)
		},
		"tables": m.tables,
		"slow":   m.slow,
		"hourly": func(in records, id string) records {
			stream.To(stream.Map(in, keyOf), id, filesink.New(
				filesink.Remote(m.bucket, "remote://bucket/out"), filesink.Lines(), filesink.RollAge(15*time.Minute),
				filesink.FolderByTime("day=2006-01-02/hour=15"), filesink.SuccessMarkers()))
			return in
		},
		"kafka": func(in records, id string) records {
			sink := kafka.Sink("out", codec.String(), kafka.Brokers(m.brokerAddress), kafka.ExactlyOnce("aging"))
			stream.To(stream.Map(in, keyOf), id, sink)
			return in
		},
		"kafkalog": func(in records, id string) records {
			sink := kafka.Sink("out", codec.String(), kafka.Brokers(m.brokerAddress))
			stream.To(stream.Map(in, keyOf), id, sink.WriteAhead("aging"))
			return in
		},
	}
}

func emitFirst(_ string, _ window.Span, all []Record, emit func(Record)) error {
	emit(all[0])
	return nil
}

func (m *machine) tables(in records, id string) records {
	edits := byKey(m.keepUntilTimer(in, "edits"))
	rows := table.Latest(edits, "rows", stream.DeleteWhen(func(r Record) bool { return r.Deleted }))
	sums := table.GroupBy(rows, "sums", groupOf, agg.Sum(indexOf))
	joined := table.JoinOn(rows, sums, "joined",
		func(r Record) (string, bool) { return groupOf(r), true }, func(r Record, _ int64) Record { return r })
	return stream.Map(table.Changes(joined, id), func(c table.Change[string, Record]) Record { return Record{Key: c.Key} })
}

// valueKeeper stores the last record of each key.
type valueKeeper struct{ last state.Value[Record] }

func keepLast(in records, id string, opts ...state.Option) records {
	return stream.Process(byKey(in), id, func(r *state.Registry) *valueKeeper {
		return &valueKeeper{last: state.ValueIn[Record](r, "last", opts...)}
	})
}

func (k *valueKeeper) Process(ctx *stream.Ctx[string, Record], r Record) error {
	ctx.Emit(r)
	return k.last.Set(r)
}

// mapKeeper stores each record in a map.
type mapKeeper struct{ all state.Map[string, Record] }

func (k *mapKeeper) Process(ctx *stream.Ctx[string, Record], r Record) error {
	ctx.Emit(r)
	return k.all.Put(r.Key, r)
}

// timerKeeper stores each record for life steps, and then emits its deletion.
type timerKeeper struct {
	life   int64
	last   state.Value[Record]
	timers state.Timers
}

func (m *machine) keepUntilTimer(in records, id string) records {
	return stream.Process(byKey(in), id, func(r *state.Registry) *timerKeeper {
		return &timerKeeper{life: m.life, last: state.ValueIn[Record](r, "last"), timers: state.EventTimers(r)}
	})
}

func (k *timerKeeper) Process(ctx *stream.Ctx[string, Record], r Record) error {
	ctx.Emit(r)
	return errors.Join(k.last.Set(r), k.timers.Set(hour(r.Step+k.life)))
}

func (k *timerKeeper) OnTimer(ctx *stream.Ctx[string, Record], _ time.Time) error {
	ctx.Emit(Record{Key: ctx.Key(), Deleted: true})
	return k.last.Clear()
}
