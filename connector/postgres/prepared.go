package postgres

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// transactionID is the global identifier of a prepared transaction. Its text has fewer than 130
// bytes, and none that a string literal must escape. The server's limit is 199 bytes.
type transactionID struct {
	// lineage and operator are results of shortID.
	lineage, operator            string
	attempt, subtask, checkpoint int64
}

var transactionIDPattern = regexp.MustCompile(`^weir:1:([#\w-]{0,24}):(\d+):([#\w-]{0,24}):(\d+):(\d+)$`)

// parseTransactionID accepts exactly the results of String.
func parseTransactionID(gid string) (id transactionID, ok bool) {
	parts := transactionIDPattern.FindStringSubmatch(gid)
	if parts == nil {
		return id, false
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64) // After an overflow, the comparison below fails.
		return n
	}
	id = transactionID{lineage: parts[1], attempt: number(parts[2]), operator: parts[3], subtask: number(parts[4]), checkpoint: number(parts[5])}
	return id, id.String() == gid
}

func (id transactionID) String() string { return id.writer() + strconv.FormatInt(id.checkpoint, 10) }

// writer returns the prefix that all transactions of one writer share.
func (id transactionID) writer() string {
	return fmt.Sprintf("weir:1:%s:%d:%s:%d:", id.lineage, id.attempt, id.operator, id.subtask)
}

// writerPattern returns the pattern for LIKE that matches the transactions of the writer.
func (id transactionID) writerPattern() string {
	return strings.ReplaceAll(id.writer(), "_", `\_`) + "%"
}

// literal returns the id as a string literal. The statements for prepared transactions take no
// parameters.
func (id transactionID) literal() string { return "'" + id.String() + "'" }

// Transaction is a prepared transaction of [TwoPhaseSink], as a checkpoint stores it.
type Transaction struct {
	id transactionID
	// xid is the result of pg_current_xact_id.
	xid      uint64
	database string
	markers  catalog.TableName
}

// String returns the transaction's identifier in pg_prepared_xacts.
func (t Transaction) String() string { return t.id.String() }

// storedTransaction is the JSON encoding of a Transaction.
type storedTransaction struct {
	GID          string `json:"gid"`
	XID          uint64 `json:"xid,string"`
	Database     string `json:"database"`
	MarkerSchema string `json:"markerSchema"`
	MarkerTable  string `json:"markerTable"`
}

type transactionCodec struct{}

func (transactionCodec) Format() codec.Format {
	return codec.Format{ID: "weir.postgres.transaction", Version: 1}
}

func (transactionCodec) Append(dst []byte, t Transaction) ([]byte, error) {
	data, err := json.Marshal(storedTransaction{t.id.String(), t.xid, t.database, t.markers.Schema, t.markers.Name})
	return append(dst, data...), err
}

func (transactionCodec) Decode(src []byte) (Transaction, error) {
	var s storedTransaction
	if err := json.Unmarshal(src, &s); err != nil {
		return Transaction{}, fmt.Errorf("decode a prepared transaction of PostgreSQL: %w", err)
	}
	id, ok := parseTransactionID(s.GID)
	if !ok || s.XID == 0 || s.MarkerTable == "" {
		return Transaction{}, errors.New("decode a prepared transaction of PostgreSQL: its gid, its xid or its marker table is invalid")
	}
	return Transaction{id, s.XID, s.Database, catalog.TableName{Schema: s.MarkerSchema, Name: s.MarkerTable}}, nil
}
