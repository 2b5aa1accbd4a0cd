package logical

import (
	"bytes"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	tables "github.com/weirstream/weir/table"
)

// A batch of the log is passed on when it has logBatchRecords records or logBatchBytes of messages.
const (
	logBatchRecords = 4096
	logBatchBytes   = 1 << 20
)

// logDecoder turns the messages of pgoutput's protocol 1 into batches. It does no I/O.
type logDecoder struct {
	origin  origin
	catalog tableCatalog
	// findTable returns nil for a relation that the job does not read. It may replace catalog.
	findTable func(relation uint32, name string) (*describedTable, error)
	// checkCatalog replaces catalog.
	checkCatalog func() error
	relations    map[uint32]*logRelation
	// at is the position of the last mark.
	at logPosition
	// repeating is true until the server has sent the transaction at.Last again. A server whose files were
	// restored has the same slot and timeline, so only its transactions show that its history differs.
	repeating bool

	// commit is zero between transactions. changes counts the changes of the transaction so far.
	commit      commitStamp
	transaction uint32
	changes     int64

	batch *fetched
	// positions has the position of each end of the batch.
	positions []logPosition
	// markedBytes and openBytes count the batch's messages before and after the last mark.
	markedBytes, openBytes int
}

// logRelation is a table or a partition as the log describes it.
type logRelation struct {
	name string
	// table is nil if the job does not read the relation.
	table *describedTable
	// places has the index in the decoder's columns for each column of the relation, or -1.
	places []int
	// keyed is true if the replica identity includes the primary key.
	keyed    bool
	row, old [][]byte
}

// mark allows a checkpoint after the records so far, at d.at.
func (d *logDecoder) mark() {
	d.batch.ends, d.positions = append(d.batch.ends, len(d.batch.records)), append(d.positions, d.at)
	d.markedBytes, d.openBytes = d.markedBytes+d.openBytes, 0
}

func (d *logDecoder) isBetweenTransactions() bool { return d.commit.LSN == 0 && d.at.Commit == 0 }

// skipTo moves past a part of the log that has no changes of the tables, so that quiet tables retain no log.
func (d *logDecoder) skipTo(position pglogrepl.LSN) error {
	if d.repeating && d.commit.LSN == 0 && position > d.at.Last.LSN {
		return d.refuseHistory()
	}
	if d.isBetweenTransactions() && position > d.at.LSN {
		d.at.LSN = position
		d.mark()
	}
	return nil
}

func (d *logDecoder) refuseHistory() error {
	return d.origin.refuse("the server's log before %s differs from the log that the job has read, as on a server that was restored from a backup", d.at.LSN)
}

// endLoad deletes the rows of earlier snapshots.
func (d *logDecoder) endLoad() {
	for _, t := range d.catalog.tables {
		t.decoder.add(d.batch, tables.Prune, d.origin.Generation, nil)
	}
	d.at.Loaded = true
	d.mark()
}

// divideIfLarge marks a position within a transaction that exceeds a limit. It reports whether that is
// the first such position of the transaction.
func (d *logDecoder) divideIfLarge(changes, size int) (first bool) {
	if first = d.at.Commit == 0; !first {
		changes, size = min(changes, logBatchRecords), logBatchBytes
	}
	if d.changes-d.at.Changes <= int64(changes) && d.openBytes <= size {
		return false
	}
	d.at.Commit, d.at.Changes = d.commit.LSN, d.changes
	d.mark()
	return first
}

func (d *logDecoder) isFull() bool {
	return max(len(d.batch.records), len(d.positions)) >= logBatchRecords || d.markedBytes >= logBatchBytes
}

// take returns the records up to the last mark, or nil if there is no mark.
func (d *logDecoder) take() *fetched {
	if len(d.positions) == 0 {
		return nil
	}
	b, positions, o := d.batch, d.positions, d.origin
	b.splitAt = func(i int) Split { return Split{Log: &logSplit{o, positions[i]}} }
	open := b.records[b.ends[len(b.ends)-1]:]
	d.batch = &fetched{records: append(make([]Record, 0, min(len(b.records), logBatchRecords)), open...)}
	for _, bad := range b.bad {
		if bad.end == len(b.ends) {
			d.batch.bad = append(d.batch.bad, undecodable{0, bad.record})
		}
	}
	d.positions, d.markedBytes = nil, 0
	return b
}

func (d *logDecoder) decode(message []byte) error {
	in := &messageReader{rest: message}
	switch kind := pglogrepl.MessageType(in.byte()); kind {
	case pglogrepl.MessageTypeBegin:
		return d.decodeBegin(in)
	case pglogrepl.MessageTypeCommit:
		if in.take(9); !d.repeating {
			d.at = logPosition{LSN: in.lsn(), Loaded: d.at.Loaded, Last: d.commit}
			d.mark()
		}
		d.commit, d.changes, d.repeating = commitStamp{}, 0, false
	case pglogrepl.MessageTypeRelation:
		return d.decodeRelation(in)
	case pglogrepl.MessageTypeInsert, pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete, pglogrepl.MessageTypeTruncate:
		if d.repeating {
			return nil
		}
		if d.changes++; d.changes <= d.at.Changes {
			return nil
		}
		if d.openBytes += len(message); kind == pglogrepl.MessageTypeTruncate {
			return d.decodeTruncate(in)
		}
		return d.decodeChange(kind, in)
	case pglogrepl.MessageTypeOrigin, pglogrepl.MessageTypeType:
	default:
		return errBadMessage
	}
	return in.err
}

func (d *logDecoder) decodeBegin(in *messageReader) error {
	d.commit, d.transaction = commitStamp{in.lsn(), in.uint64()}, in.uint32()
	switch {
	case in.err != nil || d.repeating && d.commit == d.at.Last:
	case d.repeating || d.commit.LSN < d.at.LSN:
		return d.refuseHistory()
	case d.at.Commit != 0 && d.at.Commit != d.commit.LSN:
		return d.origin.refuse("the job has read a part of the transaction at %s, but the log continues with the transaction at %s", d.at.Commit, d.commit.LSN)
	}
	return in.err
}

func (d *logDecoder) decodeRelation(in *messageReader) (err error) {
	oid := in.uint32()
	r := &logRelation{name: catalog.TableName{Schema: in.string(), Name: in.string()}.String()}
	if in.take(1); in.err != nil {
		return in.err
	}
	if d.relations[oid] = r; d.repeating && d.catalog.tableOf[oid] == nil {
		return nil // The table is not in the job, and may have been dropped.
	}
	if r.table, err = d.findTable(oid, r.name); r.table == nil || err != nil {
		return err
	}
	wanted, types, identity := r.table.decoder.columns, map[string]uint32{}, map[string]bool{}
	for range in.uint16() {
		flags, name := in.byte(), in.string()
		types[name], identity[name] = in.uint32(), flags&1 != 0
		r.places = append(r.places, slices.Index(wanted, name))
		if in.take(4); in.err != nil {
			return in.err
		}
	}
	for _, c := range r.table.schema.Columns {
		if types[c.Name] != c.Type {
			return d.origin.refuse("table %s: column %q was altered, renamed or dropped", r.name, c.Name)
		}
	}
	r.keyed = !slices.ContainsFunc(r.table.PrimaryKey, func(name string) bool { return !identity[name] })
	r.row, r.old = make([][]byte, len(wanted)), make([][]byte, len(wanted))
	return nil
}

func (d *logDecoder) decodeChange(kind pglogrepl.MessageType, in *messageReader) error {
	r := d.relations[in.uint32()]
	if r == nil {
		return errBadMessage
	}
	if r.table == nil {
		return nil
	}
	var old [][]byte
	missing, deletes := -1, kind == pglogrepl.MessageTypeDelete
	if in.byte() != pglogrepl.UpdateMessageTupleTypeNew {
		old = r.old
		if in.tuple(r.places, old, nil); !deletes {
			in.take(1)
		}
	}
	if !deletes {
		missing = in.tuple(r.places, r.row, old)
	}
	if !r.keyed && kind != pglogrepl.MessageTypeInsert {
		missing = 0
	}
	rows, key := r.table.decoder, len(r.table.PrimaryKey)
	switch {
	case in.err != nil || deletes && old == nil:
		return errBadMessage
	case missing >= 0:
		return d.origin.refuse("the log omits a value of column %q of table %s; run: ALTER TABLE %[2]s REPLICA IDENTITY FULL", rows.columns[missing], r.name)
	case deletes || old != nil && !slices.EqualFunc(old[:key], r.row[:key], bytes.Equal):
		rows.add(d.batch, tables.Delete, 0, old)
	}
	if deletes {
		return nil
	}
	rows.add(d.batch, tables.Set, d.origin.Generation, r.row)
	return d.verifyLabels(r)
}

func (d *logDecoder) decodeTruncate(in *messageReader) error {
	count, truncated := in.uint32(), map[uint32]bool{}
	for in.take(1); count > 0 && in.err == nil; count-- {
		truncated[in.uint32()] = true
	}
	if in.err != nil {
		return in.err
	}
	for _, t := range d.catalog.tables {
		all := t.schema.Relations
		i := slices.IndexFunc(all, func(r relationSchema) bool { return truncated[r.OID] })
		if i < 0 {
			continue
		}
		if slices.ContainsFunc(all, func(r relationSchema) bool { return r.File != 0 && !truncated[r.OID] }) {
			return d.origin.refuse("table %s: partition %s was truncated, and the log does not list its rows", t.Name, all[i].Name)
		}
		t.decoder.add(d.batch, tables.Truncate, 0, nil)
	}
	return nil
}
