package catalog

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// MaxIdentifierBytes is the length at which the server truncates a name.
const MaxIdentifierBytes = 63

// TableName is the name of a table. The schema is empty if the name is not qualified.
type TableName struct{ Schema, Name string }

const namePart = `("(?:[^"\x00]|"")+"|[^".\x00]+)`

var qualifiedName = regexp.MustCompile(`^(?:` + namePart + `\.)?` + namePart + `$`)

// ParseTableName parses TABLE or SCHEMA.TABLE, whose parts may be in double quotes.
func ParseTableName(text string) (TableName, error) {
	parts := qualifiedName.FindStringSubmatch(text)
	if parts == nil {
		return TableName{}, fmt.Errorf("the table name %q is invalid: write TABLE or SCHEMA.TABLE, and put a part that contains a dot in double quotes", text)
	}
	n := TableName{unquote(parts[1]), unquote(parts[2])}
	if max(len(n.Schema), len(n.Name)) > MaxIdentifierBytes {
		return TableName{}, fmt.Errorf("the table name %q is too long: each part can have %d bytes", text, MaxIdentifierBytes)
	}
	return n, nil
}

func unquote(part string) string {
	if !strings.HasPrefix(part, `"`) {
		return part
	}
	return strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
}

// String returns the quoted name, for SQL and for messages.
func (n TableName) String() string {
	if n.Schema == "" {
		return Quote(n.Name)
	}
	return Quote(n.Schema) + "." + Quote(n.Name)
}

// OrSchema returns n, qualified with schema if it has no schema.
func (n TableName) OrSchema(schema string) TableName {
	if n.Schema == "" {
		n.Schema = schema
	}
	return n
}

// Quote returns an identifier as SQL writes it.
func Quote(identifier string) string { return pgx.Identifier{identifier}.Sanitize() }

// QuoteAll returns the quoted identifiers, separated by commas.
func QuoteAll(identifiers []string) string {
	quoted := make([]string, len(identifiers))
	for i, id := range identifiers {
		quoted[i] = Quote(id)
	}
	return strings.Join(quoted, ", ")
}
