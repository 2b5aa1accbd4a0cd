package logical

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
)

// The server converts every column of a change to UTF-8, and ends the stream if it cannot, even if the job
// does not read that column. This file lets the reader convert only the columns that it reads.

const (
	// anyBytes is the encoding in which the server stores and sends bytes without looking at them.
	anyBytes = "SQL_ASCII"

	invalidByteSequence     = "22021"
	untranslatableCharacter = "22P05"
)

func isBadText(err error) bool {
	code := client.SQLState(err)
	return code == invalidByteSequence || code == untranslatableCharacter
}

// chooseEncoding turns off the server's conversion if there is none to do, or if it has failed before.
func (s *logStream) chooseEncoding(ctx context.Context) error {
	if encoding := s.conn.ParameterStatus("server_encoding"); encoding == anyBytes || s.reader.convertsText {
		s.encoding = encoding
		_, err := s.conn.Exec(ctx, "SET client_encoding = "+anyBytes).ReadAll()
		return err
	}
	return nil
}

// takeOverConversion returns an error after which the next connection converts the texts, or nil if err has
// another cause.
func (s *logStream) takeOverConversion(ctx context.Context, err error) error {
	if !isBadText(err) || s.encoding != "" {
		return nil
	}
	s.reader.convertsText = true
	health.WarnOnce(ctx, "the log has a text without a form in UTF-8, so the source now converts only the columns that it reads, which takes a query for each value that is not ASCII")
	return errors.New(err.Error()) // The code would end the job.
}

func (s streamServer) convert(texts [][]byte) error {
	if s.encoding == "" {
		return nil
	}
	for i, text := range texts {
		switch {
		case s.encoding == anyBytes && !utf8.Valid(text):
			return &pgconn.PgError{Severity: "ERROR", Code: invalidByteSequence, Message: fmt.Sprintf("the text %s is not valid UTF-8", printable.Excerpt(text))}
		case s.encoding != anyBytes && slices.ContainsFunc(text, func(c byte) bool { return c >= utf8.RuneSelf }):
			var converted string
			err := s.query(s.ctx, func(ctx context.Context) error {
				return s.reader.conn.QueryRow(ctx, `SELECT convert_from($1::bytea, getdatabaseencoding())`, text).Scan(&converted)
			})
			if err != nil {
				return err
			}
			texts[i] = []byte(converted)
		}
	}
	return nil
}
