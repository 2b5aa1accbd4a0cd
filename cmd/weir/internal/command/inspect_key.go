package command

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/savepoint"
)

// inspectKey shows the entries of one key in all keyed states. It names the operators whose keys
// have another type on standard error.
func (p *Program) inspectKey(ctx context.Context, s *savepoint.Snapshot, in inspection, form string) error {
	searched, out := false, &keyWriter{w: p.rawStdout, json: form == "json"}
	for _, op := range s.Operators() {
		if op.KeyFormat == nil {
			continue
		}
		if _, err := codec.ParseText(*op.KeyFormat, in.key); err != nil {
			fmt.Fprintf(p.Stderr, "Operator %s is not searched: %v\n", op.ID, err)
			continue
		}
		searched = true
		for _, st := range op.States {
			if !st.Keyed() || st.Kind == savepoint.KeyedRaw {
				continue
			}
			out.begin(&op, &st)
			err := writeEntries(s.EntriesOf(ctx, op.ID, st.Name, in.key), out.columns, in.limit, out)
			if err = errors.Join(err, out.close(err == nil)); err != nil {
				return err
			}
		}
	}
	if !searched {
		return fmt.Errorf("no operator has keys such as %s; to see the types of the keys, run: weir inspect %s", in.key, s.Path())
	}
	if out.shown == 0 {
		fmt.Fprintf(p.Stderr, "No operator has state for the key %s.\n", in.key)
	}
	return nil
}

// keyWriter is a rowWriter for several states. It omits the states without entries.
type keyWriter struct {
	w    io.Writer
	json bool
	// shown counts the states with entries.
	shown int

	state   string
	columns []column
	// rows is nil until the current state has an entry.
	rows rowWriter
}

func (k *keyWriter) begin(op *savepoint.Operator, st *savepoint.State) {
	k.state = op.ID + "/" + st.Name
	k.columns = textColumnsOf(op, st)
	k.rows = nil
	if k.json {
		k.columns = append([]column{{name: "state", value: func(savepoint.Entry) any { return k.state }}}, columnsOf(op, st)...)
	}
}

func (k *keyWriter) write(row []any) error {
	if k.rows != nil {
		return k.rows.write(row)
	}
	k.shown++
	if k.json {
		k.rows = newJSONLinesWriter(k.w, k.columns)
		return k.rows.write(row)
	}
	if k.shown > 1 {
		fmt.Fprintln(k.w)
	}
	fmt.Fprintln(k.w, printable.Line(k.state))
	k.rows = newStreamingTable(k.w, k.columns)
	return k.rows.write(row)
}

func (k *keyWriter) close(whole bool) error {
	if k.rows == nil {
		return nil
	}
	return k.rows.close(whole)
}
