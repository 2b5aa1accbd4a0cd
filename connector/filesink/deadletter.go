package filesink

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/gotype/dump"
)

// deadLetterLine is the JSON encoding of a bad record.
type deadLetterLine struct {
	Reason    string  `json:"reason"`
	Key       string  `json:"key"`
	EventTime *string `json:"event_time"`
	Record    string  `json:"record"`
}

// deadLetter writes a bad record to the dead letters, or returns its error if the sink has none.
func (s *fileSet) deadLetter(bad *connector.RecordError) error {
	if errors.Is(bad.Err, codec.ErrUnavailable) {
		return fmt.Errorf("encode %s: %w", bad.Identity(), bad.Err) // The record may be valid.
	}
	if handled, err := badrecord.Divert(s.ctx.Context(), bad, s.deadLetterStore != nil); handled {
		return err
	}
	if s.deadLetterStore == nil {
		bad.Err = badrecord.WithRemedy(s.ctx.Context(), fmt.Errorf("%w; to set bad records aside, use filesink.DeadLetters", bad.Err))
		return bad
	}
	line := deadLetterLine{
		Reason: escapeInvalidUTF8(bad.Err.Error()), Key: escapeInvalidUTF8(bad.Key), Record: dump.Value(bad.Record),
	}
	if bad.EventTime != connector.NoTimestamp {
		line.EventTime = new(time.UnixMilli(bad.EventTime).UTC().Format("2006-01-02T15:04:05.000Z"))
	}
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(line)
	if err != nil {
		return fmt.Errorf("encode a dead letter: %w", err)
	}
	if s.deadLetters == nil {
		if s.deadLetters, err = s.open(s.deadLetterStore, fileState{Extension: ".jsonl", DeadLetters: true}, Uncompressed); err != nil {
			return err
		}
		s.deadLetters.encoder = &rowBuffer{w: s.deadLetters}
	}
	f := s.deadLetters
	rows := f.encoder.(*rowBuffer)
	rows.buffer = append(rows.buffer, data.Bytes()...)
	f.records++
	s.ctx.Count(connector.DeadLetteredCounter, 1)
	connector.ReportSkipped(s.ctx, 1, bad.Identity(), bad.Err)
	if len(rows.buffer) >= rowBufferSize {
		if err := rows.Flush(); err != nil {
			return err
		}
	}
	return s.afterEncode(f)
}

// escapeInvalidUTF8 writes each byte that is not valid UTF-8 as \xNN, because JSON would replace
// all such bytes with the same character.
func escapeInvalidUTF8(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, `\x%02x`, s[0])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}
