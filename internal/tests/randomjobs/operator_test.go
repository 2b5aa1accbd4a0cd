//go:build long

package randomjobs

import (
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/stream"
)

// operatorKind is a family of operators, from which draw picks one with its parameters.
type operatorKind struct {
	name   string
	inputs int
	// weight is the relative frequency. It is higher for windows and interval joins. With a weight of 1, a thousand
	// seeds miss some pairs of kinds.
	weight int
	draw   func(*rand.Rand) operator
}

var operatorKinds = []operatorKind{
	{"stateless", 1, 2, drawStateless},
	{"route", 1, 2, drawRoute},
	{"union", 2, 2, drawUnion},
	{"async", 1, 2, drawAsync},
	{"dedupe", 1, 2, drawDedupe},
	{"dedupe in event time", 1, 2, drawEventTimeDedupe},
	{"running", 1, 2, drawRunning},
	{"top", 1, 2, drawTop},
	{"process", 1, 2, drawProcess},
	{"co-process", 2, 2, drawCoProcess},
	{"assign event time", 1, 2, drawAssign},
	{"windows", 1, 5, drawWindows},
	{"window results", 1, 3, drawWindowResults},
	{"windows of windows", 1, 2, drawWindowsOfWindows},
	{"co-group", 2, 2, drawCoGroup},
	{"window join", 2, 2, drawWindowJoin},
	{"interval join", 2, 3, func(r *rand.Rand) operator { return drawIntervalJoin(r, false) }},
	{"KeepFirstTime join", 2, 4, func(r *rand.Rand) operator { return drawIntervalJoin(r, true) }},
	{"temporal join", 2, 2, drawTemporalJoin},
	{"pattern", 1, 2, drawPattern},
	{"lookup", 1, 2, drawLookup},
	{"table", 1, 2, drawTable},
	{"weeks, first and last, batches", 1, 4, drawWeeksOrBatches},
}

// operator is an operator with its model.
type operator struct {
	// about has the parameters, for the description of a plan.
	about string
	build func(site) records
	// check compares the results with the model.
	check func(outcome) error
	// timed is true if the operator sends the late records of each input to lateTags.
	timed bool
	// single is true if the operator has one subtask.
	single bool
	// delay is the number of milliseconds by which the operator holds back the watermark.
	delay int64
	// assigns is true if the operator derives its watermark from the times of its results.
	assigns bool
	// hasFewKeys is true if it does so in subtasks that get no records, and that can thus hold event time indefinitely.
	hasFewKeys bool
	// loadsFirst is true if the operator pauses the sources of its input while it loads a stream of its own.
	loadsFirst bool
}

var lateTags = [2]stream.Tag[record]{stream.NewTag[record]("late-first"), stream.NewTag[record]("late-second")}

// site is the place of an operator in a job.
type site struct {
	job *stream.Job
	id  string
	in  []records
	// rows is the sink for a table.
	rows sink[row]
	// divertLate reads lateTags of a stream, and returns the stream. A timed operator must call it.
	divertLate func(records) records
	// load returns a source without event time that has these records from the start.
	load func([]record) records
}

func (s site) connected() stream.Connected[keyed, keyed] {
	return stream.Connect(byKey(s.in[0]), byKey(s.in[1]))
}

// lateOptions returns opts with the options that send late records to lateTags.
func (s site) lateOptions(opts ...stream.Option) []stream.Option {
	if len(s.in) == 1 {
		return append(opts, stream.LateTo(lateTags[0]))
	}
	return append(opts, stream.LateFirstTo(lateTags[0]), stream.LateSecondTo(lateTags[1]))
}

// outcome is what a job has committed around one operator.
type outcome struct {
	// in has the records of each input that are not in late.
	in, late [2][]record
	out      []record
	rows     []row
	// doubt is the event time up to which the rules allow records to arrive behind the watermark, or 0. Such a record
	// need not be reported as late: it may miss only one of its sliding windows, for example.
	doubt int64
}

func (o outcome) bothInputs() []record { return slices.Concat(o.in[0], o.in[1]) }

// passesAll is the model of an operator that emits the derived record for each record.
func passesAll(o outcome) error { return same(o.out, mapped(o.bothInputs(), record.derived)) }
