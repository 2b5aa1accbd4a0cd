package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

const (
	// sendBytes is a little below the size of the driver's messages, so that a piece fits in one.
	sendBytes = 60 << 10

	copyNull          = `\N`
	binaryCopyHeader  = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	binaryCopyTrailer = "\xff\xff"
)

var errCopyEnded = errors.New("the server has ended the COPY")

// copyRows inserts rows with one COPY. It passes the rows on unchanged if they have the binary
// format of their columns. Otherwise it converts them to text, which also suits a column whose type
// has changed since the rows were encoded.
func (t *transaction) copyRows(ctx context.Context, rows rowSource) (omitted int64, err error) {
	sql := fmt.Sprintf("COPY %s (%s) FROM STDIN", t.table.Name, catalog.QuoteAll(t.layout.names))
	header := ""
	trailer := ""
	appendRow := t.textAppender()
	if t.isBinary() {
		sql = sql + " (FORMAT binary)"
		header = binaryCopyHeader
		trailer = binaryCopyTrailer
		appendRow = func(dst, row []byte) ([]byte, error) { return append(dst, row...), nil }
	}
	reader, writer := io.Pipe()
	result := make(chan error, 1)
	var sent, stored int64
	go func() {
		tag, err := t.session.conn.PgConn().CopyFrom(ctx, reader, sql)
		stored = tag.RowsAffected()
		reader.CloseWithError(errCopyEnded)
		result <- err
	}()
	piece := []byte(header)
	t.session.conn.Socket.Streaming.Store(true)
	sourceErr := rows(func(row []byte) (err error) {
		sent++
		if piece, err = appendRow(piece, row); err == nil && len(piece) >= sendBytes {
			_, err = writer.Write(piece)
			piece = piece[:0]
		}
		return err
	})
	if sourceErr == nil {
		_, sourceErr = writer.Write(append(piece, trailer...))
	}
	t.session.conn.Socket.Streaming.Store(false)
	writer.CloseWithError(sourceErr)
	if err := <-result; err != nil && (sourceErr == nil || errors.Is(sourceErr, errCopyEnded)) {
		return 0, err
	}
	return sent - stored, sourceErr
}

func (t *transaction) isBinary() bool {
	for i, w := range t.layout.types {
		if !w.IsBinaryOf(t.targets[i].Type) {
			return false
		}
	}
	return true
}

// textAppender returns a function that appends a row as a line of COPY's text format.
func (t *transaction) textAppender() func(dst, row []byte) ([]byte, error) {
	var values [][]byte
	var text []byte
	return func(dst, row []byte) (_ []byte, err error) {
		if values, err = t.layout.values(values, row); err != nil {
			return nil, connector.Fatal(err)
		}
		for i, value := range values {
			if value == nil {
				dst = append(dst, copyNull...)
			} else {
				text = t.layout.types[i].AppendText(text[:0], value)
				dst = appendEscaped(dst, text)
			}
			dst = append(dst, '\t')
		}
		dst[len(dst)-1] = '\n'
		return dst, nil
	}
}

// appendEscaped appends a value of COPY's text format.
func appendEscaped(dst, text []byte) []byte {
	for _, c := range text {
		switch c {
		case '\\':
			dst = append(dst, `\\`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}
