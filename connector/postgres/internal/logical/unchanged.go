package logical

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/operator/declare"
	operators "github.com/weirstream/weir/internal/operator/tables"
	tables "github.com/weirstream/weir/table"
)

// This file completes the updates in which the log omits unchanged TOAST values, as it does without
// REPLICA IDENTITY FULL. The values come from the stored row, or else from a query.

// Patches returns the option with which the operator that stores the rows accepts the edits of addPatch.
func (t *Table) Patches() declare.Option {
	var fields []operators.Field
	if t.fields != nil { // The source reports an invalid type.
		for _, f := range t.fields.Fields {
			field, _ := f.Direct() // The source refuses a field behind a pointer.
			fields = append(fields, operators.Field{Field: field, Type: f.Type})
		}
	}
	return operators.Patches(fields)
}

// mayLoseFields reports whether the default encoding of state can omit a field of a row.
func mayLoseFields(row reflect.Type) bool {
	loses := marshaler.Text(row) || marshaler.Binary(row) || marshaler.AnyJSON(row)
	visitTypes(row, "", nil, func(_ string, t reflect.Type) {
		if t.Kind() != reflect.Struct {
			return
		}
		for f := range t.Fields() {
			isColumn := f.IsExported() && f.Tag.Get("db") != "-"
			if isColumn && (marshaler.Omitted(f) || f.Tag.Get("json") == "-") {
				loses = true
			}
		}
	})
	return loses
}

// addIncomplete appends the edits for r.row, which lacks some values. moves is true if its key has changed.
func (d *logDecoder) addIncomplete(r *logRelation, missing []int, moves bool) error {
	rows, progress := r.table.decoder, d.origin.Progress[r.table.schema.Name]
	if !moves && !rows.table.lossy && (progress.SetAside == nil || !progress.SetAside.has(rows.keyText(r.row))) {
		// Otherwise a query may have missed a row that the log will delete.
		rows.addPatch(d.batch, r.row, missing, d.at.Loaded && d.at.LSN >= d.at.Ahead && !progress.isReloading())
		return nil
	}
	// If a value has changed again, the log has that change too. If the row has gone, the log deletes it.
	found, err := d.server.readAgain(r.table, r.row, missing)
	if found {
		rows.add(d.batch, tables.Set, r.generation, r.row)
	} else if err == nil {
		rows.add(d.batch, tables.Delete, 0, r.row)
	}
	return err
}

// addPatch is add for a row whose missing values are those of the stored row.
func (d *rowDecoder) addPatch(b *fetched, row [][]byte, missing []int, expected bool) {
	var generation uint32
	if expected {
		generation = operators.RowExpected
	}
	present := slices.DeleteFunc(slices.Clone(d.fields), func(f fieldDecoder) bool { return slices.Contains(missing, f.place) })
	if !d.addFields(b, operators.PatchRow, generation, row, present) {
		return
	}
	last := len(b.records) - 1
	for i, f := range d.fields[d.keyLength:] {
		if slices.Contains(missing, f.place) {
			d.addFields(b, operators.KeepField, uint32(i), row, d.fields[:d.keyLength])
		}
	}
	end := len(b.records) - 1
	b.records[last], b.records[end] = b.records[end], b.records[last]
}

func (s streamServer) readAgain(t *describedTable, row [][]byte, missing []int) (found bool, _ error) {
	d := &s.decoder
	var names, conditions []string
	for _, place := range missing {
		names = append(names, t.decoder.columns[place])
	}
	for i, name := range t.PrimaryKey {
		conditions = append(conditions, fmt.Sprintf("%s = $%d", catalog.Quote(name), i+1))
	}
	sql := fmt.Sprintf("SELECT xmin, %s FROM %s WHERE %s", catalog.QuoteAll(names), t.Name, strings.Join(conditions, " AND "))
	err := s.query(s.ctx, func(ctx context.Context) error {
		if err := s.awaitTransaction(ctx); err != nil {
			return err
		}
		result := s.reader.conn.PgConn().ExecParams(ctx, sql, row[:len(t.PrimaryKey)], nil, nil, nil).Read()
		if client.HasClass(result.Err, "22", "42") { // The table has been altered since the last check.
			s.requestReload(t, "a row could not be read again")
			return s.checkCatalog(ctx)
		}
		if result.Err != nil {
			return fmt.Errorf("read a row of table %s again: %w", t.Name, result.Err)
		}
		if found = len(result.Rows) > 0; found {
			for i, place := range missing {
				row[place] = result.Rows[0][1+i]
			}
			if string(result.Rows[0][0]) == fmt.Sprint(d.transaction) {
				return nil
			}
		}
		return s.noteAhead(ctx)
	})
	return found && err == nil, err
}
