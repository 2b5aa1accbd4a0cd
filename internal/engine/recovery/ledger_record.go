package recovery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// RecordVersion is the version of the records that this package writes.
const RecordVersion = 1

// RecordKind is the type of a ledger record.
type RecordKind string

const (
	// ClaimRecord begins an attempt and fences all earlier attempts.
	ClaimRecord RecordKind = "claim"
	// RestoredRecord names the snapshot that the attempt restores, if any.
	RestoredRecord RecordKind = "restored"
	// StoppingRecord means that the final snapshot is durable. Its commits begin after this record.
	StoppingRecord RecordKind = "stopping"
	// StoppedRecord means that the commits of the final snapshot have succeeded.
	StoppedRecord RecordKind = "stopped"
	// AcceptedLossRecord means that the user accepted the loss of committables in the snapshot that
	// the attempt restored.
	AcceptedLossRecord RecordKind = "accepted-loss"
)

// Outcome is how a job ended.
type Outcome string

const (
	// Finished means that the job's input ended.
	Finished Outcome = "finished"
	// Stopped means that the job was suspended or stopped with a savepoint. It can resume.
	Stopped Outcome = "stopped"
	// Canceled means that the job was canceled. The ledger records this outcome only if the job's
	// checkpoints are deleted.
	Canceled Outcome = "canceled"
)

// Record is one record of the ledger.
type Record struct {
	// Version is RecordVersion.
	Version int        `json:"version"`
	Kind    RecordKind `json:"kind"`
	// Attempt is the attempt that wrote the record.
	Attempt int64 `json:"attempt"`
	// Time is when it was written, in ms since the epoch.
	Time int64 `json:"time"`

	// Lineage, Host, PID, Storage (the storage's name as the attempt saw it) and Job are set in a
	// claim. Host and PID are also set in an accepted-loss record. Claims written by earlier
	// releases lack Job.
	Lineage string `json:"lineage,omitempty"`
	Host    string `json:"host,omitempty"`
	PID     int    `json:"pid,omitempty"`
	Storage string `json:"storage,omitempty"`
	// Process distinguishes processes that have the same Host and PID.
	Process string `json:"process,omitempty"`
	Job     string `json:"job,omitempty"`

	// Request holds the restore flags of a claim. In a restored record, it holds the flags that the attempt applies or
	// carries; see starter.carriedRequest.
	Request *RestoreRequest `json:"request,omitempty"`
	// Overridden is StartOptions.Overridden, in a restored record.
	Overridden *RestoreRequest `json:"overridden,omitempty"`
	// Reprocess holds the requested times in a claim, and the effective times in a restored record.
	Reprocess snapshot.Reprocess `json:"reprocess,omitzero"`
	// AcceptLoss is the snapshot id of --accept-loss in a claim, or 0.
	AcceptLoss int64 `json:"accept_loss,omitempty"`
	// Explicit is true in a restored record if Request, not the ledger, chose the snapshot.
	Explicit bool `json:"explicit,omitempty"`
	// Claim is true in an explicit restored record if the engine takes ownership of the snapshot
	// and may delete it. Otherwise the user keeps it.
	Claim bool `json:"claim,omitempty"`
	// Snapshot is the restored snapshot in a restored record (nil for empty state), the final
	// snapshot in stopping and stopped records, and the snapshot that holds the losses in an
	// accepted-loss record.
	Snapshot *Ref `json:"snapshot,omitempty"`
	// NextID is set in the restored record of --fresh: all earlier snapshots have smaller ids. It
	// is 0 in records written by earlier releases.
	NextID int64 `json:"next_id,omitempty"`
	// FirstUnlisted is set in a restored record: when the attempt listed the job's directory, no checkpoint with
	// this or a larger id had its _metadata. It is 0 in records written by earlier releases.
	FirstUnlisted int64 `json:"first_unlisted,omitempty"`
	// LastPublished is set in a restored record that is explicit or the first one: the largest checkpoint id in the
	// job's output that the destinations had, or 0. Later checkpoints have larger ids.
	LastPublished int64 `json:"last_published,omitempty"`
	// Outcome is set in a stopped record.
	Outcome Outcome `json:"outcome,omitempty"`
	// Losses are the committables that an accepted-loss record abandons, and Note describes the
	// consequence.
	Losses []Loss `json:"losses,omitempty"`
	Note   string `json:"note,omitempty"`
}

// RestoreRequest holds the flags that override the default of resuming from the newest snapshot.
// The zero value means no flags.
type RestoreRequest struct {
	// Path is the snapshot of -s.
	Path   string `json:"path,omitempty"`
	Rewind bool   `json:"rewind,omitempty"`
	Fresh  bool   `json:"fresh,omitempty"`
	// Nth is the N of --rewind=N and --fresh=N, or 0. Each request is applied only once; a
	// different number makes it a new request.
	Nth int `json:"time,omitempty"`
	// Digest is the hexadecimal SHA-256 of the _metadata at Path, which has the checksums of all other files. It
	// distinguishes the edits of a savepoint, which share its identity. It is empty in claims, if Path could not
	// be read, and in records of earlier releases.
	Digest string `json:"sha256,omitempty"`
}

// String returns the request as command-line flags, with secrets masked.
func (r RestoreRequest) String() string {
	var parts []string
	if r.Path != "" {
		parts = append(parts, "-s "+withoutSecrets(r.Path))
	}
	if r.Rewind {
		parts = append(parts, "--rewind")
	}
	if r.Fresh {
		parts = append(parts, "--fresh")
	}
	s := strings.Join(parts, " ")
	if r.Nth != 0 {
		s += fmt.Sprintf("=%d", r.Nth)
	}
	return s
}

// Ref identifies a snapshot by lineage, attempt and id, and gives its location.
type Ref struct {
	Lineage string `json:"lineage"`
	Attempt int64  `json:"attempt"`
	ID      int64  `json:"id"`
	// Path is the directory: a name in the job's storage or, if External, a
	// path as a user would give it.
	Path     string `json:"path"`
	External bool   `json:"external,omitempty"`
}

// Same reports whether a and b are the same snapshot, regardless of location.
func (a Ref) Same(b Ref) bool {
	return a.Lineage == b.Lineage && a.Attempt == b.Attempt && a.ID == b.ID
}

// sameAttempt reports whether one attempt is known to have written both a and b.
func (a Ref) sameAttempt(b Ref) bool {
	return a.Lineage != "" && a.Lineage == b.Lineage && a.Attempt == b.Attempt
}

// precedes orders the snapshots of one ledger by attempt, and then by id.
func (a Ref) precedes(b Ref) bool {
	if a.Attempt != b.Attempt {
		return a.Attempt < b.Attempt
	}
	return a.ID < b.ID
}

// String returns the path, id and attempt, for messages.
func (a Ref) String() string {
	if a.Attempt == 0 {
		return fmt.Sprintf("%s (id %d)", a.Path, a.ID)
	}
	return fmt.Sprintf("%s (id %d, attempt %d)", a.Path, a.ID, a.Attempt)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const checksumLine = "crc32c %08x\n"

// encodeChecked returns v as readable JSON, followed by a line with the checksum
// of the JSON.
func encodeChecked(v any) ([]byte, error) {
	data, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode a file of the ledger: %w", err)
	}
	return withChecksum(append(data, '\n')), nil
}

func withChecksum(body []byte) []byte {
	return fmt.Appendf(body, checksumLine, crc32.Checksum(body, castagnoli))
}

// parseChecked is the inverse of encodeChecked.
func parseChecked(data []byte, v any) error {
	size := len(data) - len("crc32c 00000000\n")
	if size < 0 {
		return errors.New("truncated")
	}
	body, sum := data[:size], data[size:]
	if want := fmt.Appendf(nil, checksumLine, crc32.Checksum(body, castagnoli)); !bytes.Equal(sum, want) {
		return fmt.Errorf("checksum mismatch: the last line is %q, not %q", sum, want)
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("malformed: %w", err)
	}
	return nil
}

func (r *Record) encode() ([]byte, error) { return encodeChecked(r) }

// ParseRecord is the inverse of encode; it refuses whatever encode would not
// have written.
func ParseRecord(data []byte) (*Record, error) {
	var r Record
	if err := parseChecked(data, &r); err != nil {
		// A newer version may change the type of a member, in which case the other members are still decoded.
		return nil, cmp.Or(newer.Check(r.Version, RecordVersion), err)
	}
	return &r, r.check()
}

func (r *Record) check() error {
	if err := newer.Check(r.Version, RecordVersion); err != nil {
		return err
	}
	if r.Version < 1 || r.Attempt < 1 {
		return fmt.Errorf("malformed: version %d, attempt %d", r.Version, r.Attempt)
	}
	switch r.Kind {
	case ClaimRecord:
		if r.Lineage == "" {
			return errors.New("malformed: a claim without lineage")
		}
	case RestoredRecord:
	case AcceptedLossRecord:
		if r.Snapshot == nil {
			return errors.New("malformed: an accepted-loss record without snapshot")
		}
	case StoppingRecord, StoppedRecord:
		if r.Snapshot == nil && r.Outcome != Canceled {
			return fmt.Errorf("malformed: a %s record without snapshot", r.Kind)
		}
	default:
		return fmt.Errorf("malformed: unknown kind %q", r.Kind)
	}
	return nil
}
