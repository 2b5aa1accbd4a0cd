package command

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/savepoint"
)

// This file and the files explain_*.go put into one sentence what an operator holds for a key, and what that waits
// for. They read the states as docs/internals/format describes them.

// keyState is what one operator holds for one key. It keeps only the ends of each state, because a hot key can have
// millions of entries.
type keyState struct {
	op     *savepoint.Operator
	read   func(state string, visit func(savepoint.Entry))
	states map[string]stateEnds
	// group is the key group, which is known once a state has had an entry.
	group int
	// uncertain is true if an explanation has asked for a fact that the snapshot lacks. That explanation is discarded.
	uncertain bool
	// err is the first error of reading.
	err error
}

// stateEnds holds the number of a key's entries in one state, and the first and the last entry.
type stateEnds struct {
	count       int64
	first, last savepoint.Entry
	// unsplit is true if the only entry may stand for a whole list or map. Package savepoint cannot separate the
	// elements of a custom codec.
	unsplit bool
}

// searchable reports whether the entries of a key can be found in a state.
func searchable(st *savepoint.State) bool { return st.Keyed() && st.Kind != savepoint.KeyedRaw }

func readKeyState(ctx context.Context, s *savepoint.Snapshot, op *savepoint.Operator, key string) *keyState {
	k := &keyState{op: op, states: map[string]stateEnds{}}
	k.read = func(state string, visit func(savepoint.Entry)) {
		if k.err != nil {
			return
		}
		for e, err := range s.EntriesOf(ctx, op.ID, state, key) {
			if err != nil {
				k.err = err
				return
			}
			visit(e)
		}
	}
	for _, st := range op.States {
		if searchable(&st) {
			k.readEnds(&st)
		}
	}
	return k
}

func (k *keyState) readEnds(st *savepoint.State) {
	var ends stateEnds
	k.read(st.Name, func(e savepoint.Entry) {
		if ends.count == 0 {
			ends.first = e
		}
		ends.count++
		ends.last = e
	})
	if ends.count == 0 {
		return
	}
	_, decodable := codec.Untyped(st.Format)
	collection := st.Kind == savepoint.List || st.Kind == savepoint.Map
	ends.unsplit = collection && !decodable && ends.count == 1
	k.states[st.Name] = ends
	k.group = ends.first.Group
}

// explain returns the sentence, whose subject is the operator.
func (k *keyState) explain() string {
	sentence := ""
	if len(k.states) > 0 {
		sentence = k.explainBuiltIn()
	}
	if k.err != nil {
		return "cannot be read"
	}
	if sentence == "" || k.uncertain {
		sentence = k.explainStates()
	}
	return clauses(sentence, unsearched(k.op))
}

// explainBuiltIn returns "" for a function of the user, and for states that it does not know.
func (k *keyState) explainBuiltIn() string {
	if isWindowOperator(k.op) {
		return k.explainWindows()
	}
	switch k.op.Kind {
	case "interval-join":
		return k.explainIntervalJoin()
	case "temporal-join":
		return k.explainTemporalJoin()
	case "latest-join":
		return k.explainLatestJoin()
	case "match":
		return k.explainPattern()
	case "dedupe":
		return k.explainDedupe()
	case "async-map":
		return k.explainRetries()
	case "reduce", "running-aggregate", "running-top":
		return k.explainRunning()
	}
	return k.explainTable()
}

// explainStates lists the states and timers without interpreting them, which is right for any operator.
func (k *keyState) explainStates() string {
	if len(k.states) == 0 {
		return "holds nothing for this key"
	}
	var held []string
	for _, st := range k.op.States {
		if ends, ok := k.states[st.Name]; ok {
			held = append(held, describeEntries(&st, ends))
		}
	}
	var onWatermark, onClock string
	if at, ok := k.timer(savepoint.EventTimers); ok {
		onWatermark = "the next event timer fires " + k.whenWatermark(at)
	}
	if at, ok := k.timer(savepoint.ProcessingTimers); ok {
		onClock = "the next processing timer fires " + whenClock(at)
	}
	if onWatermark == "" && onClock == "" {
		held = append(held, "no timer")
	}
	return clauses("holds "+enumerate(held, "and"), onWatermark, onClock)
}

func describeEntries(st *savepoint.State, ends stateEnds) string {
	var what string
	switch {
	case st.Kind == savepoint.EventTimers:
		return humanize.Count(ends.count, "event timer")
	case st.Kind == savepoint.ProcessingTimers:
		return humanize.Count(ends.count, "processing timer")
	case ends.unsplit:
		what = "entries of a custom codec"
	case st.Kind == savepoint.Slices:
		what = humanize.Count(ends.count, "slice")
	case st.Kind == savepoint.List || st.Kind == savepoint.Map:
		what = humanize.Count(ends.count, "element")
	default:
		what = "a value"
	}
	return fmt.Sprintf("%s in %q", what, st.Name)
}

// unsearched describes what an operator stores without keys although it may belong to the key, or returns "".
func unsearched(op *savepoint.Operator) string {
	for _, st := range op.States {
		if st.Kind == savepoint.KeyedRaw {
			return fmt.Sprintf("its raw state %q is not searched", st.Name)
		}
		if op.Kind == "async-map" && st.Name == "records" && st.Count > 0 {
			return fmt.Sprintf("its queue of calls has %s, which --state %s/records shows, but stores no keys",
				humanize.Count(st.Count, "record"), op.ID)
		}
	}
	return ""
}

// has reports whether the key has entries in a state.
func (k *keyState) has(state string) bool { return k.states[state].count > 0 }

// count returns the number of the key's entries in a state.
func (k *keyState) count(state string) int64 {
	k.require(!k.states[state].unsplit)
	return k.states[state].count
}

// each visits the key's entries in a state, which the operator need not have.
func (k *keyState) each(state string, visit func(savepoint.Entry)) {
	if k.count(state) > 0 {
		k.read(state, visit)
	}
}

// require discards the explanation unless a fact is known.
func (k *keyState) require(known bool) { k.uncertain = k.uncertain || !known }

// declared returns a state of the operator, or the zero State.
func (k *keyState) declared(state string) savepoint.State {
	i := slices.IndexFunc(k.op.States, func(st savepoint.State) bool { return st.Name == state })
	if i < 0 {
		return savepoint.State{}
	}
	return k.op.States[i]
}

// fieldOf returns the field at a path in nested records, or nil.
func fieldOf(v any, path ...string) any {
	for _, name := range path {
		record, _ := v.(codec.Record)
		v, _ = record.Get(name)
	}
	return v
}

// number returns the integer at a path in nested records. A uint64 keeps its bits.
func (k *keyState) number(v any, path ...string) int64 {
	switch n := fieldOf(v, path...).(type) {
	case int64:
		return n
	case int32:
		return int64(n)
	case int16:
		return int64(n)
	case uint64:
		return int64(n)
	}
	k.require(false)
	return 0
}

// duration returns the milliseconds of a duration in the detail of a state.
func (k *keyState) duration(text string) int64 {
	d, err := time.ParseDuration(text)
	k.require(err == nil)
	return d.Milliseconds()
}

// timer returns the key's first timer in a domain: savepoint.EventTimers or savepoint.ProcessingTimers. The states
// of timers have the names of their kinds.
func (k *keyState) timer(domain string) (at int64, ok bool) {
	first, ok := k.states[domain].first.Value.(time.Time)
	return first.UnixMilli(), ok
}

// watermark returns the watermark of the subtask that owns the key. The watermarks of other subtasks can differ.
func (k *keyState) watermark() (at int64, ok bool) {
	if keygroup.Check(k.op.Parallelism, k.op.MaxParallelism) != nil {
		return 0, false
	}
	owner := keygroup.Subtask(k.group, k.op.Parallelism, k.op.MaxParallelism)
	for _, w := range k.op.Watermarks {
		if w.Subtask == owner {
			return w.Time.UnixMilli(), true
		}
	}
	return 0, false
}

// endOfInput is the first of the highest times, which only the final watermark reaches.
const endOfInput = math.MaxInt64 - 2

// whenWatermark names the watermark at which something happens, and the watermark in the snapshot.
func (k *keyState) whenWatermark(at int64) string {
	if at >= endOfInput {
		return "at the end of the input"
	}
	return fmt.Sprintf("at the watermark %s (%s)", timeText(at), k.progressTo(at))
}

// progressTo compares the watermark in the snapshot with a time.
func (k *keyState) progressTo(at int64) string {
	now, ok := k.watermark()
	switch {
	case !ok:
		return "the snapshot has no watermark"
	case now >= at: // A barrier can pass between the timers that are due.
		return "already due at " + timeText(now)
	}
	return "now " + timeText(now)
}

func whenClock(at int64) string {
	if at >= endOfInput {
		return "at the end of the input"
	}
	return "at " + timeText(at) + " on the wall clock"
}

// timeText formats milliseconds since the epoch like the tables of entries.
func timeText(ms int64) string { return plain(asTime(ms)) }

// clauses joins the parts of a sentence that are not empty.
func clauses(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "; ")
}

// enumerate joins items as in "a, b and c".
func enumerate(items []string, conjunction string) string {
	last := len(items) - 1
	if last < 1 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:last], ", ") + " " + conjunction + " " + items[last]
}

// countOrNo is humanize.Count with a word for 0.
func countOrNo(n int64, noun string) string {
	if n == 0 {
		return "no " + noun
	}
	return humanize.Count(n, noun)
}

// firstOf returns the subject that refers to the first of n things that a sentence has just counted.
func firstOf(n int64) string {
	if n == 1 {
		return ", which"
	}
	return ", of which the first"
}
