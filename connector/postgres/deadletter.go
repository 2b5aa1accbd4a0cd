package postgres

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/jobcontext"
)

func deadLetterTable() ownTable {
	return ownTable{
		option: "DeadLetterTable",
		definition: "written_at timestamptz NOT NULL DEFAULT now(), job text NOT NULL, operator text NOT NULL, target_table text NOT NULL, " +
			"reason text NOT NULL, key text, event_time timestamptz, record json NOT NULL",
		columns:    []string{"job", "operator", "target_table", "reason", "key", "event_time", "record"},
		privileges: []string{"INSERT"},
	}
}

// badRow is a record that cannot be written.
type badRow struct {
	cause error
	// key is empty if the record has none. record is a JSON object with the text of each column.
	key, record string
}

// deadLetterTag takes the place of the number of values in an encoded badRow.
const deadLetterTag = 0xFFFF

func isDeadLetter(row []byte) bool {
	return len(row) >= 2 && binary.BigEndian.Uint16(row) == deadLetterTag
}

// appendTo encodes b, so that it can take the place of its row.
func (b badRow) appendTo(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, deadLetterTag)
	for _, value := range []string{b.cause.Error(), b.key, b.record} {
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(value))), value...)
	}
	return dst
}

// decodeBadRow decodes a row for which isDeadLetter is true.
func decodeBadRow(row []byte) (badRow, error) {
	values, err := splitValues(nil, row[2:])
	if err != nil || len(values) != 3 {
		return badRow{}, errCorruptRow
	}
	return badRow{cause: errors.New(string(values[0])), key: string(values[1]), record: string(values[2])}, nil
}

// storable writes NUL and invalid UTF-8 in text as \xNN.
func storable(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		isInvalid := r == utf8.RuneError && size == 1
		if r == 0 || isInvalid {
			fmt.Fprintf(&b, `\x%02x`, text[0])
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// asciiOnly writes the other characters as JSON escapes.
func asciiOnly(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit < utf8.RuneSelf {
			b.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// deadLetters collects the bad rows of one transaction.
type deadLetters struct {
	session     *session
	destination *destination
	// pending holds lines of COPY's text format.
	pending []byte
	count   int64
	first   *connector.RecordError
	// refused holds the rows for the key bad-records.ID.dir. They wait for setAside, because the
	// transaction may be repeated.
	refused []connector.BadRecord
}

// add adds a bad row, or returns its *connector.RecordError if the sink cannot continue without the row.
// It must not be called inside a savepoint.
func (d *deadLetters) add(ctx context.Context, b badRow, eventTime int64) error {
	e := &connector.RecordError{Key: b.key, EventTime: eventTime, Err: b.cause}
	if b.key == "" {
		e.Record = b.record
	}
	if d.destination.deadLetters == nil {
		// A committer can set a row aside exactly once only in its own transaction.
		if keys := jobcontext.From(ctx).BadRecords; !keys.HasDir || keys.InCommitter {
			if d.destination.config.mode == tableMode && dependsOnOrder(b.cause) {
				return conflictError(e)
			}
			return withRecordRemedy(ctx, e)
		}
		d.refused = append(d.refused, connector.BadRecord{Data: []byte(b.record), Key: b.key, EventTime: eventTime, Err: b.cause})
		return nil
	}
	if err := jobcontext.From(ctx).BadRecords.CheckLimit(d.count + 1); err != nil {
		return fmt.Errorf("%w; the last cause: %w", err, redact.AboutRecord(b.cause))
	}
	d.count++
	if d.first == nil {
		d.first = e
	}
	var at string
	if t := time.UnixMilli(eventTime); eventTime != connector.NoTimestamp && column.InTimeRange(t) {
		at = string(column.AppendTime(nil, t, column.TimestampAfterYear))
	}
	// The row may have been rejected because the database's encoding lacks one of its characters.
	isUTF8 := d.session.conn.PgConn().ParameterStatus("server_encoding") == "UTF8"
	o := d.session.owner
	for i, value := range []string{o.Job(), o.Operator(), d.destination.table.Name.String(), b.cause.Error(), b.key, at, b.record} {
		value = storable(value)
		if !isUTF8 {
			value = asciiOnly(value)
		}
		const firstNullable = 4
		if value == "" && i >= firstNullable {
			d.pending = append(d.pending, copyNull...)
		}
		d.pending = append(appendEscaped(d.pending, []byte(value)), '\t')
	}
	d.pending[len(d.pending)-1] = '\n'
	if len(d.pending) >= chunkBytes {
		return d.flush(ctx)
	}
	return nil
}

// setAside sets the refused rows aside.
func (d *deadLetters) setAside(ctx context.Context) error {
	for _, r := range d.refused {
		if err := connector.SetAside(ctx, r); err != nil {
			return err
		}
	}
	d.refused = nil
	return nil
}

// flush sends the pending dead letters.
func (d *deadLetters) flush(ctx context.Context) error {
	if len(d.pending) == 0 {
		return nil
	}
	name := d.destination.deadLetters
	err := d.session.watch(ctx, func() error {
		_, err := d.session.conn.PgConn().CopyFrom(ctx, bytes.NewReader(d.pending), fmt.Sprintf("COPY %s (%s) FROM STDIN", name, catalog.QuoteAll(deadLetterTable().columns)))
		return err
	})
	d.pending = d.pending[:0]
	if err != nil {
		return fmt.Errorf("write to the dead-letter table %s: %w", name, err)
	}
	return nil
}

// report counts the dead letters. The caller has committed or prepared their transaction.
func (d *deadLetters) report(ctx context.Context) {
	if d.count > 0 {
		o := d.session.owner
		connector.ReportSkipped(counter{o, ctx}, d.count, d.first.Identity(), d.first.Err)
		o.Count(connector.DeadLetteredCounter, d.count)
	}
}

// counter implements connector.Counter for a committer, whose own context has no method Context.
type counter struct {
	owner
	ctx context.Context
}

func (c counter) Context() context.Context { return c.ctx }
