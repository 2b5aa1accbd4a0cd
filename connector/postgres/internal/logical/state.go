package logical

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
)

// docs/internals/format/postgres-source.md specifies the types of this file.

const (
	sourceStateVersion = 2
	logSplitID         = "log"
)

// Split has exactly one of its fields. The values to which they point never change.
type Split struct {
	Range *keyRange `json:"range,omitempty"`
	Log   *logSplit `json:"log,omitempty"`
	// Rival is no split, but the enumerator's note that the slot belongs to another job; see slotClaim.
	Rival bool `json:"rival,omitempty"`
}

// Unassigned is the state of the enumerator.
type Unassigned []Split

// keyRange is the unread part of a range of primary keys. Only the server compares keys.
type keyRange struct {
	Table      string `json:"table"`
	Number     int    `json:"number"`
	Generation uint32 `json:"generation"`
	// After is exclusive and Until inclusive. Each has the text of the key's columns, or is nil.
	After []string `json:"after,omitempty"`
	Until []string `json:"until,omitempty"`
	// Partitions is an SQL array with the OIDs of a partitioned table and its partitions when the slot was
	// ready. The range omits later partitions: the log has their rows, unless the rows were attached with them.
	Partitions string `json:"partitions,omitempty"`
	// SetAside is not nil if this is no range to be read, but a reader's note for tableProgress.SetAside.
	SetAside keySet `json:"setAside,omitempty"`
}

type logSplit struct {
	Origin origin      `json:"origin"`
	At     logPosition `json:"at"`
}

// origin identifies everything whose change could make the rows differ without a trace in the log.
type origin struct {
	// Snapshot is the value of the key postgres.snapshot with which the tables were read.
	Snapshot           int           `json:"snapshot"`
	Generation         uint32        `json:"generation"`
	System             string        `json:"system"`
	Timeline           int32         `json:"timeline"`
	Slot               string        `json:"slot"`
	Temporary          bool          `json:"temporary,omitempty"`
	Publication        string        `json:"publication"`
	PublicationVersion string        `json:"publicationVersion"`
	Tables             []tableSchema `json:"tables"`
	// ServerStart is the time at which the server that has answered the snapshot's queries was started.
	ServerStart string `json:"serverStart,omitempty"`
	// Progress has the names of Tables as its keys. An absent table has the zero value.
	Progress map[string]tableProgress `json:"progress,omitempty"`
}

// tableProgress is what distinguishes a table from the others after the snapshot.
type tableProgress struct {
	// Generation replaces that of the origin, unless it is 0.
	Generation uint32 `json:"generation,omitempty"`
	// Due is true if a reload must begin, which is not before the Unix time NotBefore, in milliseconds.
	Due       bool  `json:"due,omitempty"`
	NotBefore int64 `json:"notBefore,omitempty"`
	// Reading is true during a reload, which has emitted the rows up to the key After.
	Reading bool     `json:"reading,omitempty"`
	After   []string `json:"after,omitempty"`
	// Awaited is true if the job is not loaded until a reload of the table has ended.
	Awaited bool `json:"awaited,omitempty"`
	// SetAside includes the keys whose rows the job lacks because it could not decode them.
	SetAside keySet `json:"setAside,omitempty"`
	// findings counts the causes for a reload that this process has found in the catalog.
	findings int
}

// logPosition follows the transactions whose commit begins before LSN, and the first Changes changes of
// the transaction that commits at Commit. Changes are counted, because the rows of a COPY share an LSN.
type logPosition struct {
	LSN     pglogrepl.LSN `json:"lsn"`
	Commit  pglogrepl.LSN `json:"commit,omitempty"`
	Changes int64         `json:"changes,omitempty"`
	Loaded  bool          `json:"loaded,omitempty"`
	// Last is the last transaction before LSN that the server has sent, if there is one.
	Last commitStamp `json:"last,omitzero"`
	// Ahead follows every transaction that a query of the log's reader has seen. While it is after LSN, some
	// rows may be newer than the position.
	Ahead pglogrepl.LSN `json:"ahead,omitempty"`
}

// commitStamp tells a transaction apart from those in another history of the server.
type commitStamp struct {
	LSN pglogrepl.LSN `json:"lsn"`
	// Time is in microseconds since the year 2000.
	Time uint64 `json:"time"`
}

type tableSchema struct {
	Name string `json:"name"`
	// Membership is the table's entry in the publication, or 0.
	Membership uint32         `json:"membership"`
	Key        []string       `json:"key"`
	Columns    []columnSchema `json:"columns"`
	// Relations holds the table, followed by its partitions at all levels.
	Relations []relationSchema `json:"relations"`
}

type columnSchema struct {
	Field  string `json:"field"`
	Name   string `json:"name"`
	Number int16  `json:"number"`
	Type   uint32 `json:"type"`
	// NameVersion changes when the column or its table is altered or renamed, but not with VACUUM FULL or TRUNCATE.
	NameVersion string `json:"nameVersion,omitempty"`
	// Labels has OID.XMIN:LABEL for each value of an enum, and OID:{ATTNUM,…} for each composite type, at any depth.
	Labels []string `json:"labels,omitempty"`
	// Members has the path of each nested field that a JSON document fills.
	Members []string `json:"members,omitempty"`
	// Conversions describes the Go type of the field and of each nested field, by path.
	Conversions map[string]string `json:"conversions,omitempty"`
}

type relationSchema struct {
	OID  uint32 `json:"oid"`
	Name string `json:"name"`
	// File changes when the rows are rewritten. It is 0 for a relation that has partitions instead of rows.
	File uint32 `json:"file"`
	// Attached is the transaction that has made the relation a partition.
	Attached string `json:"attached,omitempty"`
	// KeyConstraint changes when the key is created again.
	KeyConstraint uint32 `json:"keyConstraint,omitempty"`
}

// SplitID implements connector.Split.
func (s Split) SplitID() string {
	if s.Log != nil {
		return logSplitID
	}
	return s.Range.Table + "#" + strconv.Itoa(s.Range.Number)
}

// Position describes where reading resumes, for messages.
func (s Split) Position() string {
	if s.Log != nil {
		return fmt.Sprintf("LSN %s of slot %s", s.Log.At.LSN, s.Log.Origin.Slot)
	}
	return "keys after " + printable.Value(fmt.Sprintf("%q", s.Range.After))
}

func (s Split) validate() error {
	if (s.Range == nil) == (s.Log == nil) || s.Rival {
		return errors.New("a split must be either a range or the log")
	}
	if s.Log != nil && (s.Log.At.LSN == 0 || !SlotPattern.MatchString(s.Log.Origin.Slot) || !SlotPattern.MatchString(s.Log.Origin.Publication)) {
		return errors.New("the position, the slot or the publication of the log is invalid")
	}
	return nil
}

func (u Unassigned) validate() (err error) {
	for _, s := range u {
		if s != (Split{Rival: true}) {
			err = errors.Join(err, s.validate())
		}
	}
	return err
}

// stateCodec stores a version byte and JSON.
type stateCodec[T interface{ validate() error }] struct{ id string }

func (c stateCodec[T]) Format() codec.Format {
	return codec.Format{ID: c.id, Version: sourceStateVersion}
}

func (stateCodec[T]) Append(dst []byte, v T) ([]byte, error) {
	data, err := json.Marshal(v)
	return append(append(dst, sourceStateVersion), data...), err
}

func (c stateCodec[T]) Decode(src []byte) (v T, _ error) {
	if len(src) == 0 || src[0] < 1 || src[0] > sourceStateVersion {
		return v, fmt.Errorf("the state does not have a version from 1 to %d of the format %s", sourceStateVersion, c.id)
	}
	if err := json.Unmarshal(src[1:], &v); err != nil {
		return v, fmt.Errorf("%s: %w", c.id, err)
	}
	return v, v.validate()
}
