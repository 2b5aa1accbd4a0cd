package logical

import (
	"bytes"
	"slices"

	"github.com/jackc/pglogrepl"

	tables "github.com/weirstream/weir/table"
)

// A batch of the log is passed on when it has logBatchRecords records or logBatchBytes of messages.
const (
	logBatchRecords = 4096
	logBatchBytes   = 1 << 20
)

// maxHeldBytes limits the messages that wait for the log to reach the rows that a query has returned.
const maxHeldBytes = 8 << 20

// logDecoder turns the messages of pgoutput's protocol 1 into batches.
type logDecoder struct {
	origin  origin
	catalog tableCatalog
	// server does the I/O, and may replace catalog and origin.
	server    logServer
	relations map[uint32]*logRelation
	// version changes with catalog and with the generation of a table. It is never 0.
	version int
	// at is the position of the last mark, or a later one while the marks wait for at.Ahead.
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
	// heldBytes counts the messages of whole transactions after the last mark, which openBytes omits.
	heldBytes int
}

// logServer is what the decoder needs besides the messages.
type logServer interface {
	// refreshCatalog reads a catalog that includes the current transaction.
	refreshCatalog() error
	// isPartition reports whether a relation is a partition after the current transaction.
	isPartition(relation uint32) (bool, error)
	// readAgain replaces the missing values of a row with those that the row has now.
	readAgain(t *describedTable, row [][]byte, missing []int) (found bool, _ error)
	// requestReload takes a cause that is before the current position.
	requestReload(t *describedTable, cause string)
	// convert replaces texts in the server's encoding with UTF-8.
	convert(texts [][]byte) error
}

// mark allows a checkpoint after the records so far, at d.at.
func (d *logDecoder) mark() {
	d.batch.ends = append(d.batch.ends, len(d.batch.records))
	d.positions = append(d.positions, d.at)
	d.markedBytes = d.markedBytes + d.heldBytes + d.openBytes
	d.openBytes = 0
	d.heldBytes = 0
}

// markIfExact is mark between transactions. While a query's rows are ahead of the log, the tables have a
// state that the database never had, so the transactions up to at.Ahead pass together.
func (d *logDecoder) markIfExact() {
	d.heldBytes, d.openBytes = d.heldBytes+d.openBytes, 0
	if d.at.LSN >= d.at.Ahead || d.heldBytes > maxHeldBytes {
		d.mark()
	}
}

// isExact reports whether the log is between transactions, and has passed all rows that queries have returned.
func (d *logDecoder) isExact() bool {
	return d.isBetweenTransactions() && !d.repeating && d.at.LSN >= d.at.Ahead
}

func (d *logDecoder) isBetweenTransactions() bool { return d.commit.LSN == 0 && d.at.Commit == 0 }

// skipTo moves past a part of the log that has no changes of the tables, so that quiet tables retain no log.
func (d *logDecoder) skipTo(position pglogrepl.LSN) error {
	if d.repeating && d.commit.LSN == 0 && position > d.at.Last.LSN {
		return d.refuseHistory()
	}
	if d.isBetweenTransactions() && position > d.at.LSN {
		d.at.LSN = position
		d.markIfExact()
	}
	return nil
}

func (d *logDecoder) refuseHistory() error {
	return d.origin.refuse("the server's log before %s differs from the log that the job has read, as on a server that was restored from a backup", d.at.LSN)
}

// endLoad deletes the rows of earlier snapshots, or leaves that to a reload.
func (d *logDecoder) endLoad() {
	for _, t := range d.catalog.tables {
		if name := t.schema.Name; d.origin.Progress[name].isReloading() {
			d.origin.update(name, func(p *tableProgress) { p.Awaited = true })
		} else {
			t.decoder.add(d.batch, tables.Prune, d.origin.generationOf(name), nil)
		}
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
		in.take(9)
		if !d.repeating {
			d.at = logPosition{LSN: in.lsn(), Loaded: d.at.Loaded, Last: d.commit, Ahead: d.at.Ahead}
			d.markIfExact()
		}
		d.commit = commitStamp{}
		d.changes = 0
		d.repeating = false
	case pglogrepl.MessageTypeRelation:
		return d.decodeRelation(in)
	case pglogrepl.MessageTypeInsert, pglogrepl.MessageTypeUpdate, pglogrepl.MessageTypeDelete, pglogrepl.MessageTypeTruncate:
		if d.repeating {
			return nil
		}
		d.changes++
		if d.changes <= d.at.Changes {
			return nil // The position is within this transaction, and the change is already emitted.
		}
		d.openBytes += len(message)
		if kind == pglogrepl.MessageTypeTruncate {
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
	case in.err != nil:
	case d.repeating && d.commit == d.at.Last: // The server has the history that the job has read.
	case d.repeating || d.commit.LSN < d.at.LSN:
		return d.refuseHistory()
	case d.at.Commit != 0 && d.at.Commit != d.commit.LSN:
		return d.origin.refuse("the job has read a part of the transaction at %s, but the log continues with the transaction at %s", d.at.Commit, d.commit.LSN)
	}
	return in.err
}

func (d *logDecoder) decodeChange(kind pglogrepl.MessageType, in *messageReader) error {
	r := d.relations[in.uint32()]
	if r == nil {
		return errBadMessage
	}
	if r.version != d.version {
		d.resolve(r)
	}
	switch {
	case r.table == nil:
		return nil
	case r.outdated:
		d.server.requestReload(r.table, "the log has changes from before its columns were altered")
		return nil
	case !r.keyed && kind != pglogrepl.MessageTypeInsert:
		return d.skipWithoutKey(r)
	}
	var old [][]byte
	var missing []int
	deletes := kind == pglogrepl.MessageTypeDelete
	if in.byte() != pglogrepl.UpdateMessageTupleTypeNew {
		old = r.old
		in.tuple(r.places, old, nil)
		if !deletes {
			in.take(1)
		}
	}
	if !deletes {
		missing = in.tuple(r.places, r.row, old)
	}
	rows, key := r.table.decoder, len(r.table.PrimaryKey)
	deletesWithoutRow := deletes && old == nil
	switch {
	case in.err != nil || deletesWithoutRow:
		return errBadMessage
	case len(missing) > 0 && slices.Min(missing) < key: // Before 14.2, the server omits a large key.
		return d.skipWithoutKey(r)
	}
	if old != nil {
		if err := d.server.convert(old[:key]); err != nil {
			return err
		}
	}
	if deletes {
		rows.add(d.batch, tables.Delete, 0, old)
		return nil
	}
	if err := d.server.convert(r.row); err != nil {
		return err
	}
	moves := old != nil && !slices.EqualFunc(old[:key], r.row[:key], bytes.Equal)
	if moves {
		rows.add(d.batch, tables.Delete, 0, old)
	}
	bad := len(d.batch.bad)
	if missing == nil {
		rows.add(d.batch, tables.Set, r.generation, r.row)
	} else if err := d.addIncomplete(r, missing, moves); err != nil {
		return err
	}
	d.origin.noteSetAside(r.table.schema.Name, d.batch.bad[bad:])
	return nil
}

// skipWithoutKey leaves a change to a reload, unless the next change would lack its key too.
func (d *logDecoder) skipWithoutKey(r *logRelation) error {
	d.server.requestReload(r.table, "the log has a change without its key")
	return r.table.identity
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
		if !slices.ContainsFunc(all, func(r relationSchema) bool { return r.File != 0 && !truncated[r.OID] }) {
			t.decoder.add(d.batch, tables.Truncate, 0, nil)
			continue
		}
		// A later check of the catalog would find the new file, and request a second reload.
		if err := d.server.refreshCatalog(); err != nil {
			return err
		}
		d.server.requestReload(t, all[i].Name+" was truncated")
	}
	return nil
}
