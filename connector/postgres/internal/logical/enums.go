package logical

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/base/printable"
)

// enumColumn is a column of an enum or of an array of an enum. The log has the label that a value had when
// its row was written. If the value was added and renamed between two checks, only that label shows the change.
type enumColumn struct {
	// place is the index in the decoder's columns.
	place  int
	labels map[string]bool
	// arrays is nil unless the column has arrays.
	arrays *pgtype.Map
}

func newEnumColumn(f *fieldDecoder, c *columnSchema) enumColumn {
	e := enumColumn{place: f.place, labels: map[string]bool{}}
	for _, entry := range c.Labels {
		_, label, _ := strings.Cut(entry, ":")
		e.labels[label] = true
	}
	if f.column.Type.Element != nil {
		e.arrays = pgtype.NewMap()
	}
	return e
}

// keepsLabels reports whether now has all entries of old; both are columnSchema.Labels. ADD VALUE BEFORE
// can renumber the other values of an enum, so their versions count only if no value is new.
func keepsLabels(old, now []string) bool {
	if len(now) > len(old) {
		old, now = withoutVersions(old), withoutVersions(now)
	}
	return countMissing(old, now) == 0
}

func withoutVersions(entries []string) (plain []string) {
	for _, entry := range entries {
		id, label, _ := strings.Cut(entry, ":")
		oid, _, _ := strings.Cut(id, ".")
		plain = append(plain, oid+":"+label)
	}
	return plain
}

func countMissing(entries, from []string) int {
	return len(slices.DeleteFunc(slices.Clone(entries), func(entry string) bool { return slices.Contains(from, entry) }))
}

// knows reports whether the catalog has had all labels in the text of a value.
func (e *enumColumn) knows(text []byte) bool {
	if text == nil || e.arrays == nil {
		return text == nil || e.labels[string(text)]
	}
	var array pgtype.Array[*string]
	err := e.arrays.Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, text, &array)
	for _, label := range array.Elements {
		if label != nil && !e.labels[*label] {
			return false
		}
	}
	return err == nil
}

// verifyLabels checks the enums of r.row. It reads the catalog again for an unknown label.
func (d *logDecoder) verifyLabels(r *logRelation) error {
	for i := range r.table.enums {
		place := r.table.enums[i].place
		if r.table.enums[i].knows(r.row[place]) {
			continue
		}
		if err := d.checkCatalog(); err != nil {
			return err
		}
		if r.table = d.catalog.tableOf[r.table.OID]; !r.table.enums[i].knows(r.row[place]) {
			return d.origin.refuse("table %s: column %q has %s in the log, but a value of its enum was renamed", r.name, r.table.decoder.columns[place], printable.Excerpt(r.row[place]))
		}
	}
	return nil
}
