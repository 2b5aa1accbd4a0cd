//go:build long

package stored

import (
	"strings"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

const (
	rebuild = "restore with the old declaration, or rebuild the state from the input with --fresh --publish-from TIME"
	never   = "there is no event time from which all results are complete"
)

func completeFromNote(millis int64) string {
	return "the event time " + time.UnixMilli(millis).UTC().Format(time.RFC3339Nano)
}

func refused(old, changed jobVersion, message string) jobChange {
	return jobChange{old, changed, "a1 |", "", message}
}

func jobChanges() map[string][]jobChange {
	twoStates := processEvents(func(r *state.Registry) eventFunction {
		state.ValueIn[sale](r, "other")
		return previousRecord[sale](r)
	})
	byText := func(in events) results {
		return stream.Map(stream.Dedupe(stream.KeyBy(in, event.String), "op", time.Hour), show)
	}
	// total emits the sum of a table, without an event time. It omits the sum of the record a5 alone.
	total := func(version int, factor int64) jobVersion {
		return func(in events) results {
			rows := table.Latest(stream.KeyBy(in, event.value), "rows")
			sums := table.GroupBy(rows, "op", isA, agg.Sum(func(e event) int64 { return factor * e.At }), table.Version(version))
			changes := stream.Filter(table.Changes(sums, "changes"), func(c table.Change[bool, int64]) bool { return *c.New != 5*factor })
			return stream.Map(changes, func(c table.Change[bool, int64]) string { return show(*c.New) })
		}
	}
	return map[string][]jobChange{
		"A function of a table": {{total(1, 1), total(2, 10), "a5 | a2", "70@-62135596800000", ""}},
		"Parallelism, backend, or the code of a function": {
			{runningAggregate(agg.Sum(event.value)), runningAggregate(agg.Sum(func(e event) int64 { return -e.At })), "a5 | a2", "3@2", ""},
		},
		"A keyed operator is added":      {{runningTop(1), thenWindow(runningTop(1)), "a5 | a7 w9", "1@7", completeFromNote(6) + " (or later"}},
		"A state is added to a function": {{inValueState[sale](), twoStates, "a1 | a2", "{a 1}@2", ""}},
		"An operator or a state is removed or renamed": {
			refused(twoStates, inValueState[sale](), "--allow-non-restored-state"),
			refused(thenWindow(runningTop(1)), runningTop(1), "--allow-non-restored-state"),
		},
		"The kind of a state, such as value to list": {refused(inValueState[sale](), unionList[sale](), "a second state")},
		"The type of a key":                          {refused(dedupe(time.Hour), byText, rebuild)},
		"The time to live of a state, or of an operator on the wall clock": {
			{dedupe(10 * ms), dedupe(50 * ms), "a1 | c20 a2 c40 a3", "a3@3", ""},
			{inValueState[sale](), inValueState[sale](state.TTL(10 * ms)), "a1 | a2 c20 a3", "{ 0}@3 {a 1}@2", ""},
		},
		"A state gets a time to live in event time": {
			{inValueState[sale](), inValueState[sale](state.TTL(10*ms, state.InEventTime)), "a5 | a14 a24", "{ 0}@24 {a 5}@14", ""},
			{inValueState[sale](), inValueState[sale](state.TTL(10*ms, state.InEventTime)), "a5 | a15", "{ 0}@15", ""},
		},
		"A time to live changes from event time to the wall clock": {
			refused(inValueState[sale](state.TTL(10*ms, state.InEventTime)), inValueState[sale](state.TTL(10*ms)), "without the time to live"),
		},
	}
}

func typeChanges() map[string][]jobChange {
	type (
		aliased struct {
			Shop  string
			Total int32 `avro:"Total,alias=Sum"`
		}
		renamedJSON struct {
			Shop   string
			Total  int32
			ByHour map[int]int64
		}
		taggedJSON struct {
			Shop   string
			Total  int32 `json:"Sum"`
			ByHour map[int]int64
		}
		reordered struct {
			Sum  int32
			Shop string
		}
		wider struct {
			Shop []byte
			Sum  int64
		}
		pointerJSON struct {
			Shop   string
			Sum    int64
			ByHour *map[int64]int64
		}
		narrowJSON struct {
			Shop   string
			Sum    int32
			ByHour map[int]float32
		}
		omitted struct {
			Shop   string
			Sum    int32
			ByHour map[int]int64 `avro:"-"`
		}
		withDefault struct {
			Shop string
			Unit string `avro:"Unit,default=EUR"`
		}
		Embedded  withTotal
		embedding struct{ Embedded }
		floatSum  struct{ Sum float32 }
		onlySum   struct{ Sum int32 }
	)
	const two, alias, jsonTag = "a1 | a2", "`avro:\"Total,alias=Sum\"`", `json:"Sum"`
	return map[string][]jobChange{
		"A field is added to the state of a function": {{inValueState[sale](), inValueState[withTip](), two, "{a 1 0}@2", ""}},
		"A field is added to stored records or an accumulator": {
			{ranked[sale], ranked[withTip], two + " w99", "[{a 1 0} {a 2 2}]@99", completeFromNote(100)},
			{ranked[sale], ranked[withHours], two + " w99", "[{a 1 map[]} {a 2 map[]}]@99", completeFromNote(100)},
			{reduced[sale], reduced[withHours], two, "{a 1 map[]}@2", never},
		},
		"A struct loses a field and gains one of a similar type, such as another number": {
			refused(inValueState[sale](), inValueState[withTotal](), alias+"; otherwise pass --allow-non-restored-state"),
			refused(unionList[sale](), unionList[withTotal](), alias),
			refused(inValueState[sale](), inValueState[renamedJSON](), jsonTag),
			refused(inValueState[withHours](), inValueState[renamedJSON](), jsonTag),
			refused(inJSON[withHours](), inValueState[renamedJSON](), jsonTag),
			refused(inJSON[withHours](), inJSON[renamedJSON](), jsonTag),
			refused(inValueState[sale](), inValueState[embedding](), "field Sum is dropped"),
		},
		"A field is removed": {
			{inValueState[withTip](), inValueState[withHours](), two, "{a 1 map[]}@2", "field Tip is dropped"},
			{inJSON[withTip](), inJSON[withHours](), two, "{a 1 map[]}@2", "field Tip is dropped"},
			{unionList[withHours](), unionList[sale](), two, "{a 1}@2", "field ByHour is dropped"},
			{inValueState[withHours](), inValueState[omitted](), two, "{a 1 map[]}@2", "field ByHour is dropped"},
			{inJSON[withHours](), inValueState[omitted](), two, "{a 1 map[]}@2", "field ByHour is dropped"},
			{ranked[withTip], ranked[sale], "a1 | w99", "[{a 1}]@99", "field Tip is dropped"},
			{ranked[withHours], ranked[sale], "a1 | w99", "[{a 1}]@99", "field ByHour is dropped"},
		},
		"A field is renamed with a tag": {
			{inValueState[sale](), inValueState[aliased](), two, "{a 1}@2", ""},
			{inValueState[sale](), inValueState[taggedJSON](), two, "{a 1 map[]}@2", ""},
			{inValueState[withHours](), inValueState[taggedJSON](), two, "{a 1 map[]}@2", ""},
			{inJSON[withHours](), inJSON[taggedJSON](), two, "{a 1 map[]}@2", ""},
		},
		"Fields are reordered, or a type is renamed": {{ranked[sale], ranked[reordered], "a3 b1 | a2 w99", "[{1 b} {2 a}]@99", ""}},
		"A field gets a wider type": {
			{inValueState[sale](), inValueState[wider](), two, "{[97] 1}@2", ""},
			{inValueState[withHours](), inValueState[pointerJSON](), two, "{a 1 <nil>}@2", ""},
		},
		"A field that is stored as JSON gets a type that changes values": {
			refused(inValueState[sale](state.Codec(codec.JSON[sale]())), inValueState[wider](), "Shop changes from string to bytes"),
			refused(inJSON[withHours](), inValueState[narrowJSON](), "from map int int64 to map int float32"),
			{inJSON[withHours](), inValueState[floatSum](), "a123456789 |", "", `would change the stored number "123456789"`},
		},
		"A field that is stored as JSON gets another type": {
			{inJSON[withHours](), inValueState[floatSum](), two, "{1}@2", "from int32 to float32"},
			{inJSON[map[int]int](), inValueState[map[int]string](), "w1 |", "", "from map int int to map int string"},
		},
		"A field gets any other type, or no field remains": {
			refused(inValueState[wider](), inValueState[sale](), "state.Migrate"),
			refused(inValueState[onlySum](), inValueState[withTotal](), "alias=Sum"),
			refused(ranked[withHours], ranked[narrowJSON], "int64 in the snapshot and float32 now"),
			{inValueState[withHours](), inValueState[floatSum](), "a123456789 |", "", "would change the stored number 123456789"},
			refused(reduced[wider], reduced[sale], "stream.MigrateRecords"),
		},
		"The codec changes from Avro to JSON": {
			{inValueState[sale](), inValueState[withHours](), two, "{a 1 map[]}@2", ""},
			{inValueState[sale](), inJSON[withHours](), two, "{a 1 map[]}@2", ""},
			{inValueState[onlySum](), inValueState[withHours](), two, "{ 1 map[]}@2", ""},
			{unionList[sale](), unionList[withHours](), two, "{a 1 map[]}@2", ""},
		},
		"The codec changes from JSON to Avro, and a new field has a default": {
			refused(inJSON[withHours](), inValueState[withDefault](), "the default of the new field Unit"),
		},
		"The codec changes from JSON to Avro": {{inValueState[sale](state.Codec(codec.JSON[sale]())), inValueState[sale](), two, "{a 1}@2", ""}},
	}
}

// inJSON is value with a JSON codec.
func inJSON[T any]() jobVersion { return inValueState[T](state.Codec(codec.JSON[T]())) }

func aggregateChanges() map[string][]jobChange {
	type totals struct {
		Total int64 `avro:"Total,alias=Sum"`
	}
	total := agg.Fields(agg.Into(func(t *totals) *int64 { return &t.Total }, agg.Sum(event.value)))
	untagged := agg.Fields(agg.Into(func(t *struct{ Total int64 }) *int64 { return &t.Total }, agg.Sum(event.value)))
	maximum := agg.Fields(agg.Into(func(s *stats) *int64 { return &s.Sum }, agg.Max(event.value)))
	one := agg.Fields(countField)
	all := agg.Fields(countField, sumField, bestField(1))
	ttl := stream.TimeToLive(time.Hour)
	score := func(e event) float64 { return float64(e.At) }
	top := func(n int) jobVersion { return windowed(tumbling, agg.Top(n, event.value)) }
	topN := func(n int) jobVersion { return windowed(tumbling, agg.TopN(n, score, codec.JSON[event]())) }
	distinct := func(accuracy float64) jobVersion {
		return runningAggregate(agg.Distinct(event.value, agg.Accuracy(accuracy)))
	}
	sumAbove := func(least int64) jobVersion {
		return runningAggregate(agg.Filter(agg.Sum(event.value), func(e event) bool { return e.At > least }))
	}
	session, days := window.Session(10*ms), window.Days(time.UTC)
	return map[string][]jobChange{
		"An aggregate is added to `agg.Fields`": {
			{windowed(tumbling, one), windowed(tumbling, all), "a5 a150 | a2 w199", "{1 0 []}@199 {2 2 [a2]}@99", completeFromNote(200)},
			{windowed(days, one), windowed(days, all), "a5 | a2 w86400000", "{2 2 [a2]}@86399999", completeFromNote(86400000)},
			{windowed(session, one), windowed(session, all), "a5 | a2 w99", "{2 2 [a2]}@14", "sessions that begin at or after " + completeFromNote(16)},
			{windowed(window.Count(2), one), windowed(window.Count(2), all), "a5 | a2", "{2 2 [a2]}@2", "windows that begin after the restore"},
			{runningAggregate(one, ttl), runningAggregate(all, ttl), "a5 | a2", "{2 2 [a2]}@2", never},
		},
		"An aggregate is removed from `agg.Fields`": {{runningAggregate(all), runningAggregate(agg.Fields(sumField)), "a5 | a2", "{0 7 []}@2", "aggregate Best is dropped"}},
		"`agg.Fields` loses an aggregate and gains one with the same aggregator": {
			refused(runningAggregate(agg.Fields(sumField)), runningAggregate(untagged), `avro:"Total,alias=Sum"`),
			refused(windowed(tumbling, agg.Fields(sumField)), windowed(tumbling, untagged), "aggregate Sum is dropped"),
		},
		"A field of `agg.Fields` is renamed with a tag": {{runningAggregate(agg.Fields(sumField)), runningAggregate(total), "a5 | a2", "{7}@2", ""}},
		"`agg.Filter` is added or removed, or its condition changes": {
			{runningAggregate(agg.Sum(event.value)), sumAbove(3), "a2 | a5 a1", "7@1 7@5", ""},
			{sumAbove(3), runningAggregate(agg.Sum(event.value)), "a2 a5 | a1", "6@1", ""},
			{sumAbove(3), sumAbove(1), "a2 a5 | a3", "8@3", ""},
		},
		"One of `agg.Variance`, `StdDev`, `VariancePop` and `StdDevPop` replaces another": {
			{runningAggregate(agg.Variance(event.value)), runningAggregate(agg.StdDevPop(event.value)), "a5 | a1", "2@1", ""},
		},
		"The aggregator, its accuracy, or the type of its score": {
			refused(counts(tumbling), windowed(tumbling, agg.Sum(event.value)), "stream.MigrateAccumulator, "+rebuild),
			refused(distinct(0.1), distinct(0.01), "stream.MigrateAccumulator, "+rebuild),
			refused(runningAggregate(all), runningAggregate(maximum), "under another field name"),
			refused(top(1), windowed(tumbling, agg.Top(1, score)), "score cannot change from int; "+rebuild),
			refused(top(1), topN(1), "different aggregator"),
		},
		"A ranking gets a higher `n`": {
			{top(1), top(2), "a5 a4 | a2 w99", "[a5 a2]@99", completeFromNote(100)},
			{topN(1), topN(2), "a5 a4 | a2 w99", "[a5 a2]@99", completeFromNote(100)},
			{runningTop(1), runningTop(2), "a5 a4 | a2", "[a5 a2]@2", never},
		},
		"A ranking gets a lower `n`": {
			{top(3), top(2), "a5 a4 a1 | a2 w99", "[a5 a4]@99", "from 3 to 2"},
			{topN(3), topN(2), "a5 a4 a1 | a2 w99", "[a5 a4]@99", "from 3 to 2"},
			{runningTop(3), runningTop(2), "a5 a3 a1 | a2 a4", "[a5 a4]@4", "from 3 to 2"},
		},
	}
}

func windowChanges() map[string][]jobChange {
	early, wall := triggered(window.EarlyEventTime(50*ms)), triggered(window.EarlyProcessingTime(time.Hour))
	purging := func(n int) jobVersion { return triggered(window.Purging(window.CountTrigger(n))) }
	by := func(size time.Duration) jobVersion {
		return counts(window.By(func(_ event, at time.Time) (start, end time.Time) {
			return at.Truncate(size), at.Truncate(size).Add(size)
		}))
	}
	return map[string][]jobChange{
		"The function of `window.By`": {{by(100 * ms), by(50 * ms), "a1 a2 | a3 w99", "1@49 2@99", ""}},
		"The kind, size, offset or time zone of windows": {
			refused(counts(tumbling), counts(window.Tumbling(time.Hour)), "cannot change; "+rebuild),
			refused(counts(tumbling), counts(window.Session(time.Hour)), "cannot change; "+rebuild),
			refused(counts(window.Days(time.UTC)), counts(window.Days(time.FixedZone("east", 3600))), "EmitPartialAtEnd; "+rebuild),
		},
		"`window.EmitPartialAtEnd` is added":   {{counts(window.Count(5)), counts(window.Count(5, window.EmitPartialAtEnd())), "a1 a2 | a3 .", "3@3", ""}},
		"`window.EmitPartialAtEnd` is removed": {refused(counts(window.Count(5, window.EmitPartialAtEnd())), counts(window.Count(5)), rebuild)},
		"The gap of sessions": {
			{counts(window.Session(10 * ms)), counts(window.Session(20 * ms)), "a1 | a15 w99", "1@10 1@34", completeFromNote(22)},
			{counts(window.Session(20 * ms)), counts(window.Session(10 * ms)), "a1 | a15 w99", "2@24", completeFromNote(22)},
		},
		"The allowed lateness": {{counts(tumbling), counts(tumbling, stream.AllowedLateness(time.Hour)), "a1 | w99 a2", "1@99 2@99", ""}},
		"The interval or the count of a built-in trigger": {
			{wall, triggered(window.EarlyProcessingTime(10 * ms)), "a1 | c10 a2 w99", "1@99 2@99", ""},
			{early, triggered(window.EarlyEventTime(10 * ms)), "a1 w5 | w10 a11 w20", "1@99 2@99", ""},
			{triggered(window.EarlyEventTime(10 * ms)), early, "a1 w5 | w10 a11 w20 a21 w50", "1@99 3@99", ""},
			{purging(5), purging(2), "a1 a2 a3 | a4 a5 a6", "2@99 4@99", ""},
		},
		"A trigger is added, removed or replaced": {
			refused(counts(tumbling), early, rebuild),
			refused(early, counts(tumbling), rebuild),
			refused(early, wall, rebuild),
			refused(purging(2), triggered(window.CountTrigger(2)), rebuild),
		},
	}
}

func joinChanges() map[string][]jobChange {
	first := stream.KeepFirstTime()
	innerTemporal := func(in events) results { return stream.TemporalJoin(sides(in), "op", 10*ms, showBoth[event, event]) }
	latest := func(in events) results { return stream.LatestJoin(sides(in), "op", time.Hour, showBoth[event, event]) }
	leftLatest := func(in events) results {
		return stream.LeftLatestJoin(sides(in), "op", time.Hour, showBoth[event, *event], stream.WaitForValue(10*ms))
	}
	return map[string][]jobChange{
		"An interval join gets wider bounds": {
			{innerJoin(0, 15*ms), innerJoin(0, 30*ms), "a1 | w19 b20", "a1-b20@20", completeFromNote(33)},
			{fullJoin(0, 15*ms), fullJoin(0, 30*ms), "a1 | w19 w40", "a1-<nil>@32", completeFromNote(33)},
		},
		"An inner interval join gets narrower bounds": {{innerJoin(0, 30*ms), innerJoin(0, 15*ms), "a1 | b16 b17", "a1-b16@16", ""}},
		"An outer interval join gets narrower bounds": {
			{fullJoin(0, 90*ms), fullJoin(0, 10*ms), "a1 a25 w30 | w40", "a1-<nil>@31 a25-<nil>@36", completeFromNote(37)},
			{thenWindow(fullJoin(0, 90*ms, first)), thenWindow(fullJoin(0, 10*ms, first)), "a1 a15 a25 w30 | w20 w28 w40", "1@1 1@15 1@25", completeFromNote(37)},
		},
		"The kind of an interval join":             {refused(innerJoin(0, ms), fullJoin(0, ms), rebuild)},
		"`KeepFirstTime`":                          {{innerJoin(0, 9*ms), innerJoin(0, 9*ms, first), "a1 | b5", "a1-b5@1", ""}},
		"A temporal join gets a longer retention":  {{temporalJoin(10 * ms), temporalJoin(30 * ms), "b1 | w15 a20 w20", "a20-b1@20", completeFromNote(32)}},
		"A temporal join gets a shorter retention": {{temporalJoin(stream.KeepForever), temporalJoin(10 * ms), "b1 | a5 a20 w20", "a20-<nil>@20 a5-b1@5", ""}},
		"A temporal or latest join changes between inner and left, or its wait": {
			{innerTemporal, temporalJoin(10 * ms), "a1 | w5", "a1-<nil>@1", ""},
			{latest, leftLatest, "a1 | c20", "a1-<nil>@1", ""},
		},
	}
}

func sequenceChanges() map[string][]jobChange {
	within := func(d time.Duration) jobVersion { return matching(aThenB.Within(d).SkipToLast("b")) }
	quiet := func(d time.Duration) jobVersion { return matching(aThenB.NotFollowedBy("c", isB).Within(d)) }
	limited := func(d time.Duration) jobVersion { return matching(aThenB.StepWithin(d)) }
	aFirst := func(a, b event) int { return strings.Compare(a.String(), b.String()) }
	inEventTime := func(ttl time.Duration) jobVersion { return dedupe(ttl, stream.DedupeInEventTime()) }
	return map[string][]jobChange{
		"`Within`": {
			{within(10 * ms), within(30 * ms), "a1 w5 | w15 b20 w20", "a1-b20@20", completeFromNote(32)},
			{matching(aThenB), matching(aThenB.Within(10 * ms)), "a1 a15 w15 | b20 w20", "a15-b20@20", completeFromNote(26)},
			{matching(aThenB.Within(10 * ms)), matching(aThenB), "a1 w5 | b90 w90", "a1-b90@90", "matches that begin at or after " + completeFromNote(2)},
			{quiet(90 * ms), quiet(10 * ms), "a1 a15 a19 b20 w26 | w30", "a15-b20@27 a19-b20@29", completeFromNote(31)},
		},
		"`StepWithin` is added, changed or removed": {
			{matching(aThenB), limited(10 * ms), "a1 a15 w15 | b20 w20", "a15-b20@20", "StepWithin changes"},
			{limited(10 * ms), limited(30 * ms), "a1 w5 | w15 b20 w20", "a1-b20@20", "StepWithin changes"},
			{limited(10 * ms), matching(aThenB), "a1 a15 w15 | b90 w90", "a15-b90@90", "StepWithin changes"},
		},
		"The conditions of a pattern": {{matching(aThenB), matching(pattern.Begin("a", isB).FollowedBy("b", isA)), "a1 w1 | a2 w2", "a1-a2@2", ""}},
		"`BreakTies` is added, changed or removed": {
			{matching(aThenB), matching(aThenB.BreakTies(aFirst)), "a1 w1 b2 | a2 w2", "a1-b2@2 a2-b2@2", ""},
			{matching(aThenB.BreakTies(aFirst)), matching(aThenB), "a1 w1 b2 | a2 w2", "a1-b2@2", ""},
		},
		"The steps or the skip strategy of a pattern": {
			refused(matching(aThenB), matching(pattern.BeginSequence(aThenB)), rebuild),
			refused(matching(aThenB), matching(aThenB.Times(2)), rebuild),
			refused(within(ms), matching(aThenB.Within(ms)), rebuild),
		},
		"`Dedupe` in event time gets a longer time to live":  {{inEventTime(10 * ms), inEventTime(50 * ms), "a51 a65 | w105 a114 a115", "a115@115", completeFromNote(116)}},
		"`Dedupe` in event time gets a shorter time to live": {{inEventTime(50 * ms), inEventTime(10 * ms), "a65 w66 | a74 a75 a106 w114 a115", "a106@106 a75@75", ""}},
		"The clock of `Dedupe`":                              {refused(dedupe(ms), inEventTime(ms), "--allow-non-restored-state")},
	}
}
