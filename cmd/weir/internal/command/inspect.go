package command

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/savepoint"
)

const inspectUsage = `Usage: weir inspect PATH [flags]
       weir inspect PATH --key KEY [--limit N] [flags]
       weir inspect PATH --state OPERATOR/STATE [--key KEY] [--limit N] [flags]

Show the contents of a snapshot: its operators, their states with types, sizes and
key groups, the source positions, and the pending committables of sinks. PATH is
the directory of a savepoint or checkpoint, or its _metadata file; use a URL for
object storages and HDFS. The command is read-only and safe to use while the job
is running.

PATH may also be the directory of a job, or a checkpoint directory with one job.
The command then shows the snapshot that a restart would restore, or the last
snapshot of a finished job, and names it on standard error.

--state prints the entries of one state, one per line: each value, list element,
map entry, timer or window slice. Entries are streamed in the order of key group
and key hash. They are decoded with the types recorded in the snapshot, so the
job's program is not needed.

--key selects one key, in all operators unless --state is given. Write a string
or a number as it is, a time in RFC 3339, and bytes in hexadecimal or as a UUID.
Write a struct or array as JSON: either as a list of its parts in order, such as
[1,"a"], or as this command prints it. Case and underscores in names do not
matter.

Without --state, --key begins with one sentence for each operator: what it holds
for the key, and what that waits for. With --output json, the sentence is the
member "explanation" of the operator's first entry.
`

// inspection holds the flags of the inspect command.
type inspection struct {
	state, key string
	keyed, raw bool
	limit      int
}

func (p *Program) inspect(f *flags) action {
	f.choices["output"] = []string{"text", "table", "json", "csv", "parquet"}
	f.describe("output", "FORMAT", "Output format: text (or table) or json. With --state, json prints one entry per line, and csv and parquet are also available. Default text.")
	var in inspection
	f.text(&in.state, "state", "OPERATOR/STATE", "Show the entries of one state, named as in the States table. Timers are named event-timers and processing-timers.")
	f.Func("key", "", func(text string) error { in.key, in.keyed = text, true; return nil })
	f.describe("key", "KEY", "Show only the entries of this key. Only its key group is read.")
	f.IntVar(&in.limit, "limit", 0, "")
	f.describe("limit", "N", "Show only the first N entries of each state. Default 0, which shows all.")
	f.BoolVar(&in.raw, "raw", false, "")
	f.describe("raw", "", "With --output csv, write text unchanged. By default, text that a spreadsheet would run as a formula is prefixed with an apostrophe.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) != 1:
			return misuse("inspect needs one snapshot: weir inspect PATH")
		case in.state == "" && !in.keyed && in.limit != 0:
			return misuse("--limit needs --state OPERATOR/STATE or --key KEY")
		case in.state == "" && (f.output == "csv" || f.output == "parquet"):
			return misuse("--output %s needs --state OPERATOR/STATE", f.output)
		case in.raw && f.output != "csv":
			return misuse("--raw needs --output csv")
		case in.limit < 0:
			return misuse("--limit %d: must not be negative", in.limit)
		}
		s, err := p.openSnapshotOrNewest(ctx, operands[0])
		if err != nil {
			return err
		}
		if in.state != "" {
			return p.entries(ctx, s, in, f.output)
		}
		if in.keyed {
			return p.inspectKey(ctx, s, in, f.output)
		}
		info, err := s.Info(ctx)
		if err != nil {
			return err
		}
		if f.output == "json" {
			return p.writeJSON(info)
		}
		writeInfo(p.Stdout, info)
		return nil
	}
}

func writeInfo(w io.Writer, info *savepoint.Info) {
	var bytes int64
	for _, f := range info.Files {
		bytes += f.Bytes
	}
	kind := snapshot.Kind(info.Kind).Noun()
	printable.Fprintf(w, "%s %d of job %s, lineage %s, attempt %d\n",
		strings.ToUpper(kind[:1])+kind[1:], info.ID, info.Job, info.Lineage, info.Attempt)
	fmt.Fprintf(w, "Completed %s, %v after it was triggered. Written by Weir %s, format %d. %s, %s\n",
		stamp(info.Completed), info.Completed.Sub(info.Triggered), info.Weir, info.FormatVersion, humanize.Count(len(info.Files), "data file"), humanize.BinarySize(bytes))

	operators := table{head: []string{"operator", "kind", "parallelism", "max", "keys", "event time", "ended"}}
	states := table{head: []string{"state", "kind", "type", "entries", "size", "key groups"}}
	splits := table{head: []string{"source", "subtask", "split"}}
	committables := table{head: []string{"sink", "checkpoint", "subtask", "committable"}}
	for _, op := range info.Operators {
		keys, most := "-", "-"
		if op.KeyFormat != nil {
			keys = formatText(*op.KeyFormat)
		}
		if op.MaxParallelism > 0 {
			most = strconv.Itoa(op.MaxParallelism)
		}
		operators.add(nil, op.ID, op.Kind, strconv.Itoa(op.Parallelism), most, keys, eventTime(op), ended(op))
		for _, s := range op.States {
			groups := "-"
			if s.Keyed() {
				groups = strconv.Itoa(s.Groups)
			}
			text, notes := typeText(s)
			states.add(notes, op.ID+"/"+s.Name, s.Kind, text, strconv.FormatInt(s.Count, 10), humanize.BinarySize(s.Bytes), groups)
		}
		for _, s := range op.Splits {
			splits.add(nil, op.ID, strconv.Itoa(s.Subtask), cell(s.Value))
		}
		if op.Enumerator != nil {
			splits.add(nil, op.ID, "enumerator", cell(op.Enumerator))
		}
		for _, c := range op.Committables {
			committables.add(nil, op.ID, strconv.FormatInt(c.Checkpoint, 10), strconv.Itoa(c.Subtask), cell(c.Value))
		}
	}
	for _, t := range []struct {
		title string
		table
	}{{"Operators", operators}, {"States", states}, {"Source positions", splits}, {"Committables", committables}} {
		fmt.Fprintf(w, "\n%s\n", t.title)
		t.write(w)
	}
	for _, u := range info.Unread {
		fmt.Fprintf(w, "\n%s\n", u)
	}
}

// eventTime returns the lowest watermark of the operator's subtasks.
func eventTime(op savepoint.Operator) string {
	if len(op.Watermarks) == 0 {
		return "-"
	}
	low := op.Watermarks[0].Time
	for _, w := range op.Watermarks {
		if w.Time.Before(low) {
			low = w.Time
		}
	}
	return cell(low)
}

func ended(op savepoint.Operator) string {
	switch n := len(op.Ended); n {
	case 0:
		return "-"
	case op.Parallelism:
		return "all"
	default:
		return fmt.Sprintf("%d of %d", n, op.Parallelism)
	}
}

// maxTypeWidth is the greatest width of the type column, in runes.
const maxTypeWidth = 60

// quantileKind matches the Kind of a quantile sketch, whose argument is easily mistaken for the quantile.
var quantileKind = regexp.MustCompile(`\bquantile\(([0-9.e-]+)\)`)

// typeText describes the type of a state. notes holds the state's detail, unless text includes it.
func typeText(s savepoint.State) (text string, notes []string) {
	fits := func(text string) bool { return utf8.RuneCountInString(text) <= maxTypeWidth }
	if text = storedType(s, formatText); !fits(text) {
		text = storedType(s, shortFormatText)
	}
	if !fits(text) {
		text = string([]rune(text)[:maxTypeWidth-1]) + "…"
	}
	if s.Detail == "" {
		return text, nil
	}
	detail := quantileKind.ReplaceAllString(s.Detail, "quantile(accuracy $1)")
	if (s.Kind == savepoint.Slices || s.Kind == savepoint.Aggregating) && !s.TTL && fits(text+", "+detail) {
		return text + ", " + detail, nil
	}
	return text, []string{printable.Line(detail)}
}

// storedType describes the keys and values of a state, each with describe.
func storedType(s savepoint.State, describe func(codec.Format) string) string {
	text := describe(valueFormat(&s))
	if s.Kind == savepoint.EventTimers || s.Kind == savepoint.ProcessingTimers {
		text = "time"
	}
	if key := s.MapKeyFormat; key != nil {
		if strings.HasPrefix(key.Schema, "struct{") { // The id of such a key may omit the names of the fields.
			key = &codec.Format{ID: "struct", Version: key.Version, Schema: key.Schema}
		}
		text = describe(*key) + " to " + text
	}
	if s.TTL {
		text += ", with TTL"
	}
	if s.TTLInEventTime {
		text += " in event time"
	}
	return text
}

// shortFormatText is formatText without the types of a struct's fields.
func shortFormatText(f codec.Format) string {
	if fields, ok := strings.CutPrefix(f.Schema, "struct{"); ok {
		names := splitOutsideBrackets(strings.TrimSuffix(fields, "}"), ';')
		for i, field := range names {
			names[i], _, _ = strings.Cut(strings.TrimSpace(field), " ")
		}
		f.Schema = "{" + strings.Join(names, ", ") + "}"
	}
	return formatText(f)
}

// formatText describes a codec format. For Avro it shows only the record and field names, because
// the full schema is long.
func formatText(f codec.Format) string {
	text := f.ID
	switch {
	case f.ID == "struct" || f.ID == "array":
		text = f.Schema
	case f.ID == "avro":
		text = "avro " + recordText(f.Schema)
	}
	if f.Version > 1 {
		text += fmt.Sprintf(" (version %d)", f.Version)
	}
	return text
}

func recordText(schema string) string {
	var record struct {
		Name   string
		Fields []struct{ Name string }
	}
	if json.Unmarshal([]byte(schema), &record) != nil || record.Name == "" {
		return schema
	}
	names := make([]string, len(record.Fields))
	for i, f := range record.Fields {
		names[i] = f.Name
	}
	return record.Name + "{" + strings.Join(names, ", ") + "}"
}
