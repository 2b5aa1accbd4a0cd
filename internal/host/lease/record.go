package lease

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

const (
	// version is the version of the format and of the protocol.
	version = 1
	// maxPrevious limits record.Previous.
	maxPrevious  = 16
	checksumLine = "crc32c %08x\n"
	checksumSize = len("crc32c 00000000\n")
)

// errNewer means that a file of the lease is intact but has a higher version.
var errNewer = errors.New("written by a newer version of Weir")

// record is the content of every file of the lease.
type record struct {
	Version int `json:"version"`
	// Process is the value that the writer's claims have in the ledger.
	Process string `json:"process"`
	Host    string `json:"host"`
	PID     int    `json:"pid"`
	// Previous holds the Process of the holders of earlier terms, the latest first.
	Previous []string `json:"previous,omitempty"`
	// Released marks a term that has no holder.
	Released bool `json:"released,omitempty"`
	// Renewals makes each renewal differ from the last.
	Renewals int64 `json:"renewals,omitempty"`
}

// holders returns the processes that are known to have held the lease, the latest first.
func (r record) holders() []string {
	if r.Process == "" {
		return nil
	}
	return slices.Compact(append([]string{r.Process}, r.Previous...))
}

// String names the writer, for messages.
func (r record) String() string {
	if r.Process == "" {
		return "unknown"
	}
	return describeProcess(r.Host, r.PID)
}

func describeProcess(host string, pid int) string { return fmt.Sprintf("host %s, pid %d", host, pid) }

func checksum(body []byte) []byte {
	return fmt.Appendf(nil, checksumLine, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

func (r record) encode() []byte {
	body, _ := json.MarshalIndent(r, "", "  ") // Strings and integers always encode.
	body = append(body, '\n')
	return append(body, checksum(body)...)
}

// parseRecord is the inverse of encode. With an error it returns the zero record.
func parseRecord(data []byte) (record, error) {
	size := len(data) - checksumSize
	if size < 0 {
		return record{}, errors.New("truncated")
	}
	body := data[:size]
	if !bytes.Equal(data[size:], checksum(body)) {
		return record{}, errors.New("checksum mismatch")
	}
	// A newer version may change the type of any other member, so the version is read first.
	var head struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(body, &head); err == nil && head.Version > version {
		return record{}, fmt.Errorf("%w (lease version %d, this one reads up to %d)", errNewer, head.Version, version)
	}
	var r record
	if err := json.Unmarshal(body, &r); err != nil {
		return record{}, fmt.Errorf("malformed: %w", err)
	}
	if r.Version < 1 || r.Process == "" {
		return record{}, fmt.Errorf("malformed: version %d, process %q", r.Version, r.Process)
	}
	return r, nil
}
