package kafka

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/encoding/varint"
)

// Transaction holds everything that a process needs to commit or abort a transaction.
type Transaction struct {
	// ID is the transactional id.
	ID string
	// ProducerID and Epoch identify the producer that wrote the records.
	ProducerID int64
	Epoch      int16
	// EndTxn is the version of the request that ends the transaction: 5 where
	// the cluster's transaction.version is at least 2, else 4, which stands
	// for all versions up to 4. The brokers recognize a repeated request only if it
	// uses the same protocol.
	EndTxn int16
	// Opened is when the transaction began, just before its first record. The brokers abort the
	// transaction if it is still open after Timeout.
	Opened  time.Time
	Timeout time.Duration
	// Topics lists the topics that the transaction has written to.
	Topics []string
	// copy is nil unless a sink with ExactlyOnce has pre-committed the transaction.
	copy *txnCopy
}

// HasCopy reports whether recovery publishes the transaction's records from a copy if Kafka aborts it. That is true
// for a transaction of [ExactlyOnce] that was read from a snapshot.
func (t Transaction) HasCopy() bool { return t.copy != nil }

// String describes the transaction, for messages.
func (t Transaction) String() string {
	return fmt.Sprintf("%s (producer %d epoch %d, opened %s, timeout %v, topics %s)",
		t.ID, t.ProducerID, t.Epoch, t.Opened.UTC().Format(time.RFC3339), t.Timeout, strings.Join(t.Topics, ","))
}

// transactionalID is the id of a transaction: "<prefix>.<name>". The prefix is not
// escaped, so that a prefix ACL matches it. The name has a fixed number of dots.
func transactionalID(prefix string, name twophase.Name) string {
	return prefix + "." + name.String()
}

// ParseTransactionalID splits a transactional id into its prefix and name. It returns false if an
// exactly-once sink cannot have created the id.
//
// Earlier releases wrote "%2E" for a dot and "%25" for a percent sign in the prefix. A prefix of
// that form is returned unescaped.
func ParseTransactionalID(id string) (prefix string, name twophase.Name, ok bool) {
	const partsOfName = 5
	parts := strings.Split(id, ".")
	split := len(parts) - partsOfName
	if split < 1 {
		return "", name, false
	}
	prefix = strings.Join(parts[:split], ".")
	if unescaped := twophase.Unescape(prefix); twophase.Escape(unescaped) == prefix {
		prefix = unescaped
	}
	name, err := twophase.ParseName(strings.Join(parts[split:], "."))
	return prefix, name, err == nil && prefix != ""
}

type transactionCodec struct{}

func (transactionCodec) Format() codec.Format {
	return codec.Format{ID: "weir.kafka.transaction", Version: 2}
}

func (transactionCodec) Append(dst []byte, t Transaction) ([]byte, error) {
	dst = varint.AppendString(dst, t.ID)
	for _, v := range [...]int64{t.ProducerID, int64(t.Epoch), int64(t.EndTxn), t.Opened.UnixMilli(), t.Timeout.Milliseconds(), int64(len(t.Topics))} {
		dst = binary.AppendVarint(dst, v)
	}
	for _, topic := range t.Topics {
		dst = varint.AppendString(dst, topic)
	}
	if !t.HasCopy() {
		return dst, nil
	}
	dst = binary.AppendVarint(varint.AppendString(dst, t.copy.markerTopic), int64(t.copy.previous))
	log, err := json.Marshal(t.copy.log)
	return varint.AppendString(dst, string(log)), err
}

func (transactionCodec) Decode(src []byte) (Transaction, error) {
	in := &varint.Reader{Rest: src}
	t := Transaction{
		ID:         in.Text(),
		ProducerID: in.Int64(),
		Epoch:      in.Int16(),
		EndTxn:     in.Int16(),
		Opened:     time.UnixMilli(in.Int64()),
		Timeout:    time.Duration(in.Int32()) * time.Millisecond,
	}
	for range in.Count() {
		t.Topics = append(t.Topics, in.Text())
	}
	// Version 1 always ends here, like a transaction of TwoPhase.
	if len(in.Rest) > 0 {
		t.copy = readCopy(in)
	}
	if t.EndTxn != 4 && t.EndTxn != 5 {
		in.Fail(fmt.Errorf("invalid EndTxn version %d: must be 4 or 5", t.EndTxn))
	}
	if err := in.End(); err != nil {
		return Transaction{}, fmt.Errorf("kafka transaction: %w", err)
	}
	return t, nil
}

func readCopy(in *varint.Reader) *txnCopy {
	c := &txnCopy{markerTopic: in.Text(), previous: writeahead.Marker(in.Int64())}
	err := json.Unmarshal([]byte(in.Text()), &c.log)
	if err == nil {
		err = c.log.Validate()
	}
	if err != nil {
		in.Fail(fmt.Errorf("invalid copy: %w", err))
	}
	return c
}
