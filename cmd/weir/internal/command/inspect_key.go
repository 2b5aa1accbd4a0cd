package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/savepoint"
)

// inspectKey explains what each operator holds for one key, and shows the key's entries in all keyed states.
// It names the operators whose keys have another type on standard error.
func (p *Program) inspectKey(ctx context.Context, s *savepoint.Snapshot, in inspection, form string) error {
	var found []explainedKey
	searched, held := false, false
	for _, op := range s.Operators() {
		if op.KeyFormat == nil {
			// The record may be in the queue of an AsyncMap, which has no keys.
			if sentence := unsearched(&op); sentence != "" {
				found = append(found, explainedKey{&keyState{op: &op}, sentence})
			}
			continue
		}
		if _, err := codec.ParseText(*op.KeyFormat, in.key); err != nil {
			printable.Fprintf(p.Stderr, "Operator %s is not searched: %v\n", op.ID, err)
			continue
		}
		k := readKeyState(ctx, s, &op, in.key)
		found = append(found, explainedKey{k, k.explain()})
		searched = true
		held = held || len(k.states) > 0 || k.err != nil
	}
	if !held {
		for _, k := range found {
			if sentence := unsearched(k.op); sentence != "" {
				printable.Fprintf(p.Stderr, "Operator %s: %s.\n", k.op.ID, sentence)
			}
		}
	}
	if !searched {
		return fmt.Errorf("no operator has keys such as %s; to see the types of the keys, run: weir inspect %s",
			in.key, s.Path())
	}
	if !held {
		printable.Fprintf(p.Stderr, "No operator has state for the key %s.\n", in.key)
		fmt.Fprintln(p.Stderr, "A snapshot lacks the records that were emitted or dropped; weir status counts them.")
		return nil
	}
	out := &keyWriter{w: p.rawStdout, json: form == "json"}
	if !out.json {
		writeSentences(p.Stdout, found)
	}
	for _, k := range found {
		if err := out.writeOperator(ctx, s, k, in); err != nil {
			return err
		}
	}
	return nil
}

// explainedKey is the state of a key in one operator, with its sentence.
type explainedKey struct {
	*keyState
	sentence string
}

// writeSentences writes one line for each operator. They precede all entries, of which there can be thousands.
func writeSentences(w io.Writer, found []explainedKey) {
	sentences := table{head: []string{"operator", "explanation"}}
	for _, k := range found {
		sentences.add(nil, k.op.ID, k.sentence)
	}
	sentences.write(w)
}

// keyWriter is a rowWriter for several states. It omits the states without entries.
type keyWriter struct {
	w    io.Writer
	json bool
	// sentence is the explanation of the current operator, until a line of JSON has carried it.
	sentence string

	state   string
	columns []column
	// rows is nil until the current state has an entry.
	rows rowWriter
}

// writeOperator writes the key's entries in the states of one operator.
func (k *keyWriter) writeOperator(ctx context.Context, s *savepoint.Snapshot, key explainedKey, in inspection) error {
	k.sentence = key.sentence
	for _, st := range key.op.States {
		// After an error, any state may have entries, and reading it again shows those before the error.
		mayHaveEntries := key.has(st.Name) || key.err != nil
		if !searchable(&st) || !mayHaveEntries {
			continue
		}
		k.begin(key.op, &st)
		err := writeEntries(s.EntriesOf(ctx, key.op.ID, st.Name, in.key), k.columns, in.limit, k)
		if err = errors.Join(err, k.close(err == nil)); err != nil {
			return err
		}
	}
	return key.err
}

func (k *keyWriter) begin(op *savepoint.Operator, st *savepoint.State) {
	k.state = op.ID + "/" + st.Name
	k.columns = textColumnsOf(op, st)
	k.rows = nil
	if k.json {
		name := column{name: "state", value: func(savepoint.Entry) any { return k.state }}
		k.columns = append([]column{name}, columnsOf(op, st)...)
	}
}

func (k *keyWriter) write(row []any) error {
	if k.rows != nil {
		return k.rows.write(row)
	}
	if k.json {
		k.rows = newJSONLinesWriter(k.w, k.columns)
		return k.writeFirstLine(row)
	}
	fmt.Fprintf(k.w, "\n%s\n", printable.Line(k.state))
	k.rows = newStreamingTable(k.w, k.columns)
	return k.rows.write(row)
}

// writeFirstLine writes the first entry of a state as JSON. The first entry of an operator also has the explanation.
// That is no line of its own, because scripts rely on each line being an entry.
func (k *keyWriter) writeFirstLine(row []any) error {
	if k.sentence == "" {
		return k.rows.write(row)
	}
	columns := append(slices.Clip(k.columns), column{name: "explanation"})
	row = append(slices.Clip(row), k.sentence)
	k.sentence = ""
	return newJSONLinesWriter(k.w, columns).write(row)
}

func (k *keyWriter) close(whole bool) error {
	if k.rows == nil {
		return nil
	}
	return k.rows.close(whole)
}
