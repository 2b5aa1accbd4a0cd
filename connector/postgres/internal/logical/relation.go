package logical

import "slices"

// logRelation is a table or a partition as the log describes it.
type logRelation struct {
	oid     uint32
	columns []logColumn

	// The following fields are valid while version equals that of the decoder.
	version int
	// table is nil if the job does not read the relation. If it has read it before, a reload deletes the rows.
	table      *describedTable
	generation uint32
	// outdated is true if the relation does not have the table's columns, which were altered later.
	outdated bool
	// places has the index in the decoder's columns for each column of the relation, or -1.
	places []int
	// keyed is true if the replica identity includes the key.
	keyed    bool
	row, old [][]byte
}

type logColumn struct {
	name     string
	typ      uint32
	identity bool
}

func (d *logDecoder) decodeRelation(in *messageReader) error {
	r := &logRelation{oid: in.uint32()}
	in.string()
	in.string()
	in.take(1)
	var names [][]byte
	for n := in.uint16(); n > 0 && in.err == nil; n-- {
		flags, name := in.byte(), in.string()
		r.columns = append(r.columns, logColumn{typ: in.uint32(), identity: flags&1 != 0})
		names = append(names, []byte(name))
		in.take(4)
	}
	if in.err != nil {
		return in.err
	}
	for i := range names {
		// The job reads no column whose name has no form in UTF-8.
		if err := d.server.convert(names[i : i+1]); err != nil && !isBadText(err) {
			return err
		}
		r.columns[i].name = string(names[i])
	}
	d.relations[r.oid] = r
	d.resolve(r)
	// The periodic check of the catalog finds any other new relation of the job, and requests a reload.
	stale := r.table != nil && (r.outdated || !r.keyed)
	if r.table == nil && slices.ContainsFunc(d.catalog.tables, func(t *describedTable) bool { return t.Kind == "p" }) {
		var err error
		if stale, err = d.server.isPartition(r.oid); err != nil {
			return err
		}
	}
	if stale {
		return d.server.refreshCatalog()
	}
	return nil
}

// resolve matches a relation with the catalog.
func (d *logDecoder) resolve(r *logRelation) {
	r.version, r.table = d.version, d.catalog.tableOf[r.oid]
	if r.table == nil {
		return
	}
	wanted, described := r.table.decoder.columns, map[string]logColumn{}
	r.places = r.places[:0]
	for _, c := range r.columns {
		described[c.name] = c
		r.places = append(r.places, slices.Index(wanted, c.name))
	}
	r.outdated = slices.ContainsFunc(r.table.schema.Columns, func(c columnSchema) bool { return described[c.Name].typ != c.Type })
	r.keyed = !slices.ContainsFunc(r.table.PrimaryKey, func(name string) bool { return !described[name].identity })
	r.row, r.old = make([][]byte, len(wanted)), make([][]byte, len(wanted))
	r.generation = d.origin.generationOf(r.table.schema.Name)
}
