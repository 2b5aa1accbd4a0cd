package snapshot

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/internal/base/newer"
)

// MetadataName is the name of the file that makes a directory a snapshot.
const MetadataName = "_metadata"

// crcLine begins the last line of _metadata.
const crcLine = "crc32c "

// crcLineSize is the length of the last line, its newline included.
const crcLineSize = len(crcLine) + 8 + 1

// maxIndented is the size in bytes up to which the JSON is indented, which doubles it.
const maxIndented = 32 << 10

// EncodeMetadata validates m and returns the content of _metadata: JSON, followed by a
// line with its checksum. The encoded FormatVersion is always MetadataVersion. m is not modified.
func EncodeMetadata(m *Metadata) ([]byte, error) {
	v := *m
	v.FormatVersion = MetadataVersion
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("encode %s: %w", MetadataName, err)
	}
	b, err := json.Marshal(&v)
	if err == nil && len(b) <= maxIndented {
		b, err = json.MarshalIndent(&v, "", "  ")
	}
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", MetadataName, err)
	}
	b = append(b, '\n')
	return fmt.Appendf(b, "%s%08x\n", crcLine, checksum(b)), nil
}

// DecodeMetadata validates and decodes the content of _metadata. Its errors wrap ErrNotSnapshot,
// ErrTruncated, ErrChecksum, ErrNewer or ErrMalformed. Unknown members are ignored, and those that an earlier
// release lacks are filled; see upgrade.go.
func DecodeMetadata(b []byte) (*Metadata, error) {
	body, err := checkMetadata(b)
	if err != nil {
		return nil, err
	}
	var head struct {
		FormatVersion *uint64 `json:"format_version"`
		Release       int     `json:"release"`
	}
	if err := json.Unmarshal(body, &head); err != nil {
		return nil, fmt.Errorf("%w: its JSON cannot be read: %w", ErrNotSnapshot, err)
	}
	if head.FormatVersion == nil {
		return nil, fmt.Errorf("%w: its JSON has no format_version", ErrNotSnapshot)
	}
	if err := checkVersion(*head.FormatVersion, MetadataVersion); err != nil {
		return nil, err
	}
	m, err := parseMetadata(body)
	if err != nil && isLater(head.Release) {
		return nil, newer.Errorf("this version does not understand its content (%v)", err)
	}
	if err != nil {
		return nil, err
	}
	m.upgrade()
	return m, nil
}

// parseMetadata decodes and validates the JSON of _metadata.
func parseMetadata(body []byte) (*Metadata, error) {
	m := new(Metadata)
	if err := json.Unmarshal(body, m); err != nil {
		return nil, malformed("%v", err)
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	return m, nil
}

// flinkMagic begins the _metadata file of Flink.
const flinkMagic = "\x49\x60\x67\x2d"

// checkMetadata verifies the checksum in the last line and returns the JSON before it.
func checkMetadata(b []byte) ([]byte, error) {
	at := max(len(b)-crcLineSize, 0)
	body, last := b[:at], b[at:]
	if bytes.HasPrefix(last, []byte(crcLine)) && last[crcLineSize-1] == '\n' {
		// Compared as text: "0A" is not "0a".
		if want := fmt.Sprintf("%s%08x\n", crcLine, checksum(body)); string(last) != want {
			return nil, fmt.Errorf("%w: its CRC32C is %s, its last line says %s",
				ErrChecksum, want[len(crcLine):crcLineSize-1], last[len(crcLine):crcLineSize-1])
		}
		return body, nil
	}
	if bytes.HasPrefix(b, []byte(flinkMagic)) {
		return nil, fmt.Errorf("%w: it is a savepoint or checkpoint of Flink. If a Weir job took the savepoint PATH on Flink, its state is in the directory PATH-weir: use that path", ErrNotSnapshot)
	}
	if len(b) > 0 && b[0] != '{' {
		return nil, fmt.Errorf("%w: it does not begin with \"{\"", ErrNotSnapshot)
	}
	return nil, fmt.Errorf("%w or corrupt: its last line is not \"%s\" with a checksum", ErrTruncated, crcLine)
}
