package redact

import (
	"errors"
	"regexp"
	"strings"
)

// A message puts each value from a record in quotes, as strconv, time and most other libraries do. So the content of
// records can be removed from a finished message, whoever wrote it. A quotation remains only if the word before it
// shows that it is a name.

// Hidden stands in place of a key or another value from a record.
const Hidden = "[hidden]"

// contentHint follows an error from which values have been removed.
const contentHint = "; -D bad-records.log-content=true shows the hidden values"

var (
	// quotation matches text in double quotes, in the quotes of a translated server message, or in single quotes unless
	// it is one character. A quotation that is not closed extends to the end of the line. A quote before a letter or a
	// digit does not close it, because the writer has then not escaped the value.
	//
	// The first alternative takes the lone quote in two errors of encoding/csv, which would hide the rest of the message.
	quotation = regexp.MustCompile(` " in (?:non-)?quoted-field|"(?:\\.|"\b|[^"])*(?:"|$)|«[^»]*»|»[^«]*«|\B'(?:[^'\\]|\\.)(?:'\b|[^'])+'\B`)

	// beforeName matches the text before a quoted name, a struct tag or the argument of an option in a remedy.
	beforeName = regexp.MustCompile(`(?:\b(?:column|constraint|field|header|index|job|member|name|operator|property|relation|` +
		`schema|sink|source|split|state|such as|table|tag|topic|type) |\b(?:avro|csv|db|json|parquet):|\b(?:codec|file)\.\w+\()$`)

	// beforeIdentity matches the text before a quoted key or record.
	beforeIdentity = regexp.MustCompile(`\b(?:key|the record) $`)

	// unquoted matches the messages of libraries that have a value without quotes: one of encoding/json, two of protojson,
	// one of pgx, and those of twmb/avro. The groups are the text before and after the value.
	unquoted = []*regexp.Regexp{
		regexp.MustCompile(`(cannot unmarshal number )[-\d]\S*()`),
		regexp.MustCompile(`(\d\): (?:invalid value|unexpected token) )[^\s"]+([;\n]|$)`),
		regexp.MustCompile(`(invalid value for \w+ field \w+: )[^\s"]+()`),
		regexp.MustCompile(`(unable to encode ).*( into \w+ format)`),
		regexp.MustCompile(`\b((?:value|integer|date|time|duration|Rat) )-?\d\S*(?: \d\S* \S+ \S+)?( (?:overflows|exceeds|cannot be|is not a whole|has no finite))`),
	}
)

// lookbehind is the number of bytes before a quotation that decide whether it is a name.
const lookbehind = 40

// Values returns a message about a record without the values that it quotes. It keeps the names of operators, fields
// and the like.
func Values(message string) string {
	message = hideQuotations(message, func(before string) bool { return !beforeName.MatchString(before) })
	for _, pattern := range unquoted {
		message = pattern.ReplaceAllString(message, "${1}"+Hidden+"${2}")
	}
	return message
}

// hideQuotations replaces each quotation for which isContent, given the preceding text, returns true.
func hideQuotations(message string, isContent func(before string) bool) string {
	var out strings.Builder
	for line := range strings.Lines(message) {
		done := 0
		for _, at := range quotation.FindAllStringIndex(strings.TrimSuffix(line, "\n"), -1) {
			isStackHeader := strings.HasPrefix(line, "goroutine ") // It quotes the labels of the profiler.
			isLoneQuote := line[at[0]] == ' '
			if !isStackHeader && !isLoneQuote && isContent(line[max(at[0]-lookbehind, 0):at[0]]) {
				out.WriteString(line[done:at[0]] + Hidden)
				done = at[1]
			}
		}
		out.WriteString(line[done:])
	}
	return out.String()
}

// AboutRecord marks an error whose text may quote a record. The text does not change. It returns nil for nil.
func AboutRecord(err error) error {
	if err == nil {
		return nil
	}
	return aboutRecord{err}
}

type aboutRecord struct{ error }

func (e aboutRecord) Unwrap() error { return e.error }

// Content returns an error that wraps err and has no content of records in its text. If err wraps a result of
// AboutRecord, it loses all Values, and otherwise only quoted keys and records. Content returns err itself if that is nil
// or its text would not change.
func Content(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	clean := hideQuotations(text, beforeIdentity.MatchString)
	if _, ok := errors.AsType[aboutRecord](err); ok {
		clean = Values(text)
	}
	if clean == text {
		return err
	}
	first, _, _ := strings.Cut(clean, "\n") // A stack trace may follow.
	return &redacted{strings.TrimSuffix(first, contentHint) + contentHint + clean[len(first):], err}
}
