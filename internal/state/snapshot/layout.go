package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/storage"
)

const (
	checkpointPrefix = "chk-"
	savepointPrefix  = "savepoint-"
)

// CheckpointDir returns the directory of checkpoint id of a job, relative to the configured
// checkpoint directory.
func CheckpointDir(job string, id int64) string {
	return path.Join(job, checkpointPrefix+strconv.FormatInt(id, 10))
}

// SavepointDir returns the directory of savepoint id of a job, relative to the savepoint's target
// directory.
func SavepointDir(job string, id int64) string {
	return savepointPrefix + job + "-" + strconv.FormatInt(id, 10)
}

// Name returns the name of a subtask's data file within a snapshot directory. The name includes the
// attempt, so that a fenced attempt cannot overwrite the files of the current attempt. Characters
// of stage that are unsafe in file names are replaced.
func Name(stage string, subtask int, attempt int64) string {
	return fmt.Sprintf("%s-%d-a%d", fileName(stage), subtask, attempt)
}

// fileName replaces every character other than an ASCII letter, digit or dash, and truncates long
// names. If the name changes or is empty, it appends a checksum, which keeps different inputs
// distinct.
func fileName(s string) string {
	clean := strings.Map(func(r rune) rune {
		if r < 128 && (r == '-' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z') {
			return r
		}
		return '_'
	}, s)
	const longest = 100
	if clean == s && s != "" && len(s) <= longest {
		return s
	}
	return fmt.Sprintf("%s_%08x", clean[:min(len(clean), longest)], checksum([]byte(s)))
}

// SinkDir returns the directory in which a sink keeps its own blobs; see connector.SinkContext.
func SinkDir(job, operator string) string { return job + "/sinks/" + fileName(operator) }

// DirInfo is a snapshot directory of a job. The snapshot may be incomplete.
type DirInfo struct {
	// Dir is relative to the storage.
	Dir string
	ID  int64
	// Kind is Checkpoint for a chk- directory, which may hold a final snapshot, and Savepoint for a
	// savepoint in the job's directory.
	Kind Kind
	// Complete is true if the directory contains _metadata.
	Complete bool
}

// List returns the snapshots of a job: the directories that have _metadata,
// in ascending order of ids. It does not read them.
func List(ctx context.Context, blobs storage.Blobs, job string) ([]DirInfo, error) {
	dirs, err := Dirs(ctx, blobs, job)
	return slices.DeleteFunc(dirs, func(f DirInfo) bool { return !f.Complete }), err
}

// Dirs is like List, but also returns the directories without _metadata that failed or unfinished
// snapshots have left. Their ids must not be reused.
func Dirs(ctx context.Context, blobs storage.Blobs, job string) ([]DirInfo, error) {
	var dirs []DirInfo
	err := blobs.List(ctx, job, func(name string, _ int64) error {
		element, rest, below := strings.Cut(strings.TrimPrefix(name, job+"/"), "/")
		f, ok := parseDir(job, element)
		if !ok || !below {
			return nil
		}
		if len(dirs) == 0 || dirs[len(dirs)-1].Dir != f.Dir {
			dirs = append(dirs, f)
		}
		if rest == MetadataName {
			dirs[len(dirs)-1].Complete = true
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the snapshots of %s in %s: %w", job, blobs, err)
	}
	slices.SortFunc(dirs, func(x, y DirInfo) int {
		return cmp.Or(cmp.Compare(x.ID, y.ID), cmp.Compare(x.Dir, y.Dir))
	})
	return dirs, nil
}

// parseDir parses the name of a snapshot directory, and reports whether element is such a name.
func parseDir(job, element string) (DirInfo, bool) {
	f := DirInfo{Dir: path.Join(job, element), Kind: Checkpoint}
	digits, ok := strings.CutPrefix(element, checkpointPrefix)
	if !ok {
		f.Kind = Savepoint
		if digits, ok = strings.CutPrefix(element, savepointPrefix+job+"-"); !ok {
			return DirInfo{}, false
		}
	}
	id, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || id < 0 || strconv.FormatInt(id, 10) != digits {
		return DirInfo{}, false
	}
	f.ID = id
	return f, true
}
