package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

// mayBeInputError reports whether err has a code with which some types, such as ltree, tsvector and
// hstore, reject malformed text. The same codes report a broken trigger or a fault of the server.
func mayBeInputError(err error) bool {
	return client.HasClass(err, "0A", "3F", "42") || client.SQLState(err) == client.InternalError
}

var errMalformed = errors.New("a value is malformed")

// hasMalformedValue reports whether the server cannot parse one of the values of rows. It casts the
// values without writing them, so a fault of the table cannot turn good rows into dead letters. It
// rolls back to the savepoint of trySend.
func (t *transaction) hasMalformedValue(ctx context.Context, rows rowSource) (bool, error) {
	for i, w := range t.layout.types {
		if w.IsBinaryOf(t.targets[i].Type) {
			continue
		}
		// The cast itself fails if the role may not use the schema of the type.
		err := t.cast(ctx, i, []string{})
		if errors.Is(err, errMalformed) {
			continue
		}
		if err == nil {
			err = t.castColumn(ctx, i, rows)
		}
		if errors.Is(err, errMalformed) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// castColumn passes the values of one column to cast, in chunks.
func (t *transaction) castColumn(ctx context.Context, column int, rows rowSource) error {
	var values [][]byte
	var texts []string
	size := 0
	err := rows(func(row []byte) (err error) {
		if values, err = t.layout.values(values, row); err != nil {
			return connector.Fatal(err)
		}
		if value := values[column]; value != nil {
			texts = append(texts, string(t.layout.types[column].AppendText(nil, value)))
		}
		size += len(row)
		if size >= chunkBytes {
			err = t.cast(ctx, column, texts)
			texts, size = texts[:0], 0
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.cast(ctx, column, texts)
}

// cast returns errMalformed if the server cannot convert texts to the type of a column.
func (t *transaction) cast(ctx context.Context, column int, texts []string) error {
	if _, err := t.session.exec(ctx, "ROLLBACK TO weir"); err != nil {
		return err
	}
	err := t.session.watch(ctx, func() error {
		_, err := t.session.conn.Exec(ctx, fmt.Sprintf("SELECT count(v::%s) FROM unnest($1::text[]) v", t.targets[column].Base), texts)
		return err
	})
	if isRowError(err) || mayBeInputError(err) {
		return errMalformed
	}
	return err
}
