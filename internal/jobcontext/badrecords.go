package jobcontext

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/internal/base/redact"
)

// BadRecord has the fields of connector.BadRecord.
type BadRecord struct {
	Record               any
	Data                 []byte
	Key, Split, Position string
	EventTime            int64
	Err                  error
}

// BadRecords is what the job does with the bad records of one reader, writer or committer.
type BadRecords struct {
	Operator string
	// HasDir is true if the key bad-records.ID.dir is set.
	HasDir bool
	// InCommitter is true if the records belong to a completed checkpoint.
	InCommitter bool
	// Table and Topic are the keys bad-records.ID.table and bad-records.ID.topic.
	Table, Topic SinkKey
	// SetAside sets a record aside. Without HasDir it returns the error that names the record.
	SetAside func(context.Context, BadRecord) error
	// CheckLimit returns a fatal error if the skipped records that are counted, and n more, exceed the
	// limit. A sink calls it before a commit that the engine cannot prevent.
	CheckLimit func(n int64) error
}

// SinkKey is a key that only some sinks understand. The job fails if the key is set and the sink has
// created its writer without a call of Use, which also works for a sink that wraps another sink.
type SinkKey struct {
	Value string
	used  atomic.Bool
}

// Use returns the value, which is empty if the key is not set.
func (k *SinkKey) Use() string {
	k.used.Store(true)
	return k.Value
}

// Ignored reports whether the key is set and Use has not been called.
func (k *SinkKey) Ignored() bool { return k.Value != "" && !k.used.Load() }

// The settings for WithRemedy.
const (
	DirSetting   = "dir=DIRECTORY"
	TableSetting = "table=TABLE"
	TopicSetting = "topic=TOPIC"
)

// WithRemedy adds the key that lets the job continue to the first line of the error of a bad record. It also
// marks the error, so that the job hides the values in it.
func (b *BadRecords) WithRemedy(err error, setting string) error {
	err = redact.AboutRecord(err)
	if b.Operator == "" {
		return err
	}
	return &remedyError{err, fmt.Sprintf("; without a new binary, set such records aside with -D bad-records.%s.%s", b.Operator, setting)}
}

type remedyError struct {
	cause  error
	remedy string
}

func (e *remedyError) Unwrap() error { return e.cause }

func (e *remedyError) Error() string {
	text := e.cause.Error()
	first, _, _ := strings.Cut(text, "\n")
	return first + e.remedy + text[len(first):]
}
