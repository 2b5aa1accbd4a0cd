package filesink

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage"
)

// formatVersion is the version of committables, length records and notes.
const formatVersion = 1

// verbatimVersion is the version of a file whose final name is stored without the escapes that its
// storage would add. A file keeps its version, so that every process publishes it under one name.
const verbatimVersion = 2

// progressVersion is the version of a committable that holds a progress instead of a file.
const progressVersion = 3

// Committable describes a staged file at a barrier or, with [SuccessMarkers], the event time of a subtask.
type Committable struct {
	file     fileState
	progress progress
}

func (c Committable) isProgress() bool { return c.progress.Version != 0 }

// concernsMarkers reports whether the committable is from a sink with SuccessMarkers.
func (c Committable) concernsMarkers() bool { return c.isProgress() || c.file.Mark.isSet() }

// fileState is the JSON encoding of a Committable and of a length record.
type fileState struct {
	Version  int    `json:"version"`
	Lineage  string `json:"lineage"`
	Operator string `json:"operator"`
	// ID is unique among all files, and begins with the attempt.
	ID        string `json:"id"`
	Folder    string `json:"folder,omitempty"`
	Extension string `json:"extension"`
	// Length is the number of durable bytes.
	Length int64 `json:"length"`
	// Previous is the Length of the file's previous committable, or 0.
	Previous int64 `json:"previous,omitempty"`
	// Open is true if the writer may append more bytes.
	Open bool `json:"open,omitempty"`
	// DeadLetters is true if the file belongs to the destination of the dead letters.
	DeadLetters bool `json:"dead_letters,omitempty"`
	// Checkpoint is the barrier that has made Length durable. It is 0 unless the commit needs a commitNote.
	Checkpoint int64 `json:"checkpoint,omitempty"`
	// Mark is set if the folder is to get a marker.
	Mark fileMark `json:"mark,omitzero"`
}

// String describes the committable for messages.
func (c Committable) String() string {
	if c.isProgress() {
		return fmt.Sprintf("event time of subtask %d for the markers %s", c.progress.Subtask, markerName)
	}
	kind := "file"
	if c.file.Open {
		kind = "open file"
	} else if c.file.DeadLetters {
		kind = "dead-letter file"
	}
	return fmt.Sprintf("%s %s (%s)", kind, c.file.finalName(), humanize.Size(c.file.Length))
}

type committableCodec struct{}

// NeverExpires lets the sink take records during a long restore. A staged file has no timeout.
func (committableCodec) NeverExpires() {}

func (committableCodec) Format() codec.Format {
	return codec.Format{ID: "weir.filesink", Version: formatVersion}
}

func (committableCodec) Append(dst []byte, c Committable) ([]byte, error) {
	var content any = c.file
	if c.isProgress() {
		content = c.progress
	}
	data, err := json.Marshal(content)
	return append(dst, data...), err
}

func (committableCodec) Decode(src []byte) (Committable, error) {
	c, err := parseCommittable(src)
	if err != nil {
		return Committable{}, fmt.Errorf("decode the committable of a file sink: %w", err)
	}
	return c, nil
}

func parseCommittable(data []byte) (c Committable, err error) {
	var head struct{ Version int }
	if err := newer.Unmarshal(data, progressVersion, &head); err != nil {
		return c, err
	}
	if head.Version != progressVersion {
		c.file, err = parseFileState(data)
		return c, err
	}
	if err := json.Unmarshal(data, &c.progress); err != nil {
		return c, err
	}
	return c, c.progress.validate()
}

func parseFileState(data []byte) (f fileState, err error) {
	if err := newer.Unmarshal(data, verbatimVersion, &f); err != nil {
		return f, err
	}
	if _, ok := attemptOf(f.ID); !ok || !validExtension(f.Extension) {
		return f, errors.New("the id or the extension is invalid")
	}
	if f.Previous < 0 || f.Length < f.Previous || f.Open && f.Length == f.Previous {
		return f, fmt.Errorf("the length %d is invalid after the previous length %d", f.Length, f.Previous)
	}
	return f, checkFolder(f.Folder)
}

// The suffixes of the names in a staging directory. They contain a hyphen, which the extension of a
// final name cannot contain.
const (
	dataSuffix     = ".weir-data"
	pieceSuffix    = ".weir-piece"
	lengthSuffix   = ".weir-length"
	finishedSuffix = ".weir-finished"
	folderSuffix   = ".weir-folder"
	commitSuffix   = ".weir-commit"
	tempSuffix     = ".weir-temp"
)

// stagingRoot is the folder of a destination that holds all staging directories.
const stagingRoot = "_weir"

// stagingDir returns the directory in which a sink stages the files of a lineage.
func stagingDir(lineage, operator string) string {
	return stagingRoot + "/" + escapeElement(lineage) + "/" + escapeElement(operator)
}

// escapeElement maps any string to a path element of limited length. Different strings give
// different elements.
func escapeElement(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if isAlphanumeric(rune(c)) || c == '-' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "_%02x", c)
		}
	}
	if b.Len() == 0 || b.Len() > 100 {
		return fmt.Sprintf("__%x", sha256.Sum256([]byte(s)))
	}
	return b.String()
}

// fileID returns the id of a file. The token is random for each writer.
func fileID(attempt int64, subtask int, number int64, token uint64) string {
	return fmt.Sprintf("%04d-%03d-%06d-%016x", attempt, subtask, number, token)
}

// attemptOf returns the attempt of a file id, and whether the id is valid.
func attemptOf(id string) (int64, bool) {
	first, _, _ := strings.Cut(id, "-")
	attempt, err := strconv.ParseInt(first, 10, 64)
	return attempt, err == nil && strings.Count(id, "-") == 3 && strings.Trim(id, "0123456789abcdef-") == ""
}

func (f *fileState) finalName() string { return path.Join(f.Folder, "part-"+f.ID+f.Extension) }

// finalContext returns the context for a request that names the final file.
func (f *fileState) finalContext(ctx context.Context) context.Context {
	if f.Version == verbatimVersion {
		return storage.WithVerbatimNames(ctx)
	}
	return ctx
}

// stagedName returns the name of one of the file's entries in the staging directory.
func (f *fileState) stagedName(suffix string) string {
	return stagingDir(f.Lineage, f.Operator) + "/_" + f.ID + suffix
}

// lengthName returns the name of the record which states that a length is committed.
func (f *fileState) lengthName(length int64) string {
	return f.stagedName(fmt.Sprintf(".%020d%s", length, lengthSuffix))
}
