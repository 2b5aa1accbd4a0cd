package command

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/savepoint"
)

// textColumnsOf returns the columns of a text table. It interprets the states of Weir's own operators
// as docs/internals/format describes them, whereas the other output formats show the stored values.
func textColumnsOf(op *savepoint.Operator, st *savepoint.State) []column {
	columns := columnsOf(op, st)
	value := slices.IndexFunc(columns, func(c column) bool { return c.name == "value" })
	if value < 0 {
		return columns
	}
	mapKey := value - 1 // if the state is a map
	convert := func(i int, f func(any) any) {
		stored := columns[i].value
		columns[i].value = func(e savepoint.Entry) any { return f(stored(e)) }
	}
	if kind, ok := aggregatorKind(op, st); ok {
		described, _ := accschema.OfFormat(valueFormat(st)) // Without a description, some parts stay bytes.
		convert(value, func(v any) any { return readAccumulator(kind, described, v) })
	}
	windows := windowsOf(op)
	counted := strings.HasPrefix(windows, "count(") // The bounds of count windows are positions.
	state := op.Kind + "/" + st.Name
	if windows != "" {
		state = "window/" + st.Name
	}
	if st.Kind == savepoint.Map {
		state += " map"
	}
	switch state {
	case "window/windows map", "window/triggers map":
		if st.MapKeyFormat == nil || st.MapKeyFormat.Schema != spanSchema || counted {
			break
		}
		if st.Name == "triggers" {
			convert(value, withTimes("EventTimer", "ProcessingTimer"))
		}
		return slices.Replace(columns, mapKey, value, boundColumn("start", "Start"), boundColumn("end", "End"))
	case "window/latest":
		if counted || strings.HasPrefix(windows, "global(") {
			convert(value, asTime)
		}
	case "interval-join/first map", "interval-join/second map", "temporal-join/records map", "temporal-join/versions map",
		"latest-join/waiting map", "match/waiting records map", "match/captured records map", "match/record uses map":
		convert(mapKey, withTimes("Time", "EventTime"))
	case "async-map/waiting map":
		convert(mapKey, withTimes("Arrived", "EventTime"))
	case "async-map/backlog":
		convert(value, withTimes("Since"))
	case "match/captures map":
		convert(mapKey, withTimes("Time"))
		convert(value, withTimes("Time"))
	case "match/partial matches", "match/held matches":
		convert(value, withTimes("Time"))
	case "match/matched until", "async-map/event-times", "async-map/arrival-times",
		"reduce/pending", "running-aggregate/pending", "running-top/pending":
		convert(value, asTime)
	case "dedupe/passed map": // The map key follows from the time.
		convert(value, asTime)
		columns[value].name = "time"
		return slices.Delete(columns, mapKey, value)
	}
	return columns
}

const spanSchema = "struct{Start int64; End int64}"

// windowsOf returns the windows and the trigger of an operator that stores its windows in a map, and
// "" for other operators.
func windowsOf(op *savepoint.Operator) string {
	if !isWindowOperator(op) {
		return ""
	}
	for _, st := range op.States {
		if st.Name == "windows" && st.Kind == savepoint.Map {
			_, windows := cutWindows(st.Detail)
			return windows
		}
	}
	return ""
}

// cutWindows splits a detail of the form "KIND in WINDOWS".
func cutWindows(detail string) (kind, windows string) {
	at := strings.LastIndex(detail, " in ")
	if at < 0 {
		return detail, ""
	}
	return detail[:at], detail[at+len(" in "):]
}

// aggregatorKind returns the Kind of the aggregator whose accumulators a state holds, if any.
func aggregatorKind(op *savepoint.Operator, st *savepoint.State) (kind string, ok bool) {
	if st.Kind == savepoint.Slices || op.Kind == "aggregate" && st.Name == "windows" {
		kind, _ = cutWindows(st.Detail)
		return kind, true
	}
	return st.Detail, st.Kind == savepoint.Aggregating
}

// boundColumn returns a column with a time from the map key.
func boundColumn(name, field string) column {
	return column{name, instant, func(e savepoint.Entry) any {
		span, ok := e.MapKey.(codec.Record)
		if !ok {
			return e.MapKey
		}
		bound, _ := span.Get(field)
		return asTime(bound)
	}}
}

// asTime converts milliseconds since the epoch. The lowest and the highest int64 stand for no time.
func asTime(v any) any {
	ms, ok := v.(int64)
	switch {
	case !ok:
		return v
	case ms == math.MinInt64 || ms == math.MaxInt64:
		return "none"
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) // A time.Time after the year 9999 has no JSON form.
}

// withTimes returns a function that applies asTime to the named fields of a record, at any depth.
func withTimes(names ...string) func(any) any {
	var convert func(any) any
	convert = func(v any) any {
		r, _ := v.(codec.Record)
		for i, f := range r {
			if slices.Contains(names, f.Name) {
				r[i].Value = asTime(f.Value)
			} else {
				convert(f.Value)
			}
		}
		return v
	}
	return convert
}
