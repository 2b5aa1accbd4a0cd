package postgres

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// maxIdentifierBytes is the length at which the server truncates a name.
const maxIdentifierBytes = 63

// tableName is the name of a table. The schema is empty if the name is not qualified.
type tableName struct{ schema, name string }

const namePart = `("(?:[^"\x00]|"")+"|[^".\x00]+)`

var qualifiedName = regexp.MustCompile(`^(?:` + namePart + `\.)?` + namePart + `$`)

func parseTableName(text string) (tableName, error) {
	parts := qualifiedName.FindStringSubmatch(text)
	if parts == nil {
		return tableName{}, fmt.Errorf("the table name %q is invalid: write TABLE or SCHEMA.TABLE, and put a part that contains a dot in double quotes", text)
	}
	n := tableName{unquote(parts[1]), unquote(parts[2])}
	if max(len(n.schema), len(n.name)) > maxIdentifierBytes {
		return tableName{}, fmt.Errorf("the table name %q is too long: each part can have %d bytes", text, maxIdentifierBytes)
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
func (n tableName) String() string {
	if n.schema == "" {
		return quote(n.name)
	}
	return quote(n.schema) + "." + quote(n.name)
}

// orSchema returns n, qualified with schema if it has no schema.
func (n tableName) orSchema(schema string) tableName {
	if n.schema == "" {
		n.schema = schema
	}
	return n
}

func quote(identifier string) string { return pgx.Identifier{identifier}.Sanitize() }

func quoteAll(identifiers []string) string {
	quoted := make([]string, len(identifiers))
	for i, id := range identifiers {
		quoted[i] = quote(id)
	}
	return strings.Join(quoted, ", ")
}
