package flink

import (
	"context"
	"encoding/json"
	"regexp"
	"strings"
)

// WeirSavepoint returns the path of Weir's savepoint, which is a sibling of Flink's savepoint at
// location.
func WeirSavepoint(location string) string {
	base, query, hasQuery := strings.Cut(location, "?")
	path := strings.TrimSuffix(strings.TrimRight(LocalPath(base), "/"), "/_metadata") + "-weir"
	if hasQuery {
		path += "?" + query
	}
	return path
}

// savepointDirParameter is the job parameter that holds the job's default directory for savepoints.
// Flink's REST API knows only the cluster's default, so a client must send the job's.
const savepointDirParameter = "weir.savepoint-dir"

// SavepointDirSetting returns the option of Flink that records the job's default directory for
// savepoints.
func SavepointDirSetting(dir string) (key, value string) {
	dir, _, _ = strings.Cut(dir, "?")                                                 // Flink would take the parameters for a part of the path.
	data, _ := json.Marshal(map[string]string{savepointDirParameter: Directory(dir)}) // Strings always encode.
	return "pipeline.global-job-parameters", string(data)
}

// SavepointDir returns dir as Flink needs it. If dir is "", it returns the job's default directory
// for savepoints, or "" if the job has none.
func (c Client) SavepointDir(ctx context.Context, id, dir string) (string, error) {
	if dir != "" {
		return Directory(dir), nil
	}
	var doc struct {
		Execution struct {
			Parameters map[string]string `json:"user-config"`
		} `json:"execution-config"`
	}
	err := c.get(ctx, jobPath(id)+"/config", &doc)
	return doc.Execution.Parameters[savepointDirParameter], err
}

// savepointName matches the name that Flink gives to the directory of a savepoint.
var savepointName = regexp.MustCompile(`(^|/)savepoint-[0-9a-f]{6}-[0-9a-f]{12}(/_metadata|/*)($|\?)`)

// IsSavepoint reports whether location has the name of a savepoint of Flink. It reads no file,
// because only the cluster may be able to reach the location.
func IsSavepoint(location string) bool { return savepointName.MatchString(location) }

// LocalPath removes the scheme from a file URL, which Flink writes as file:/path. It returns any
// other location unchanged.
func LocalPath(location string) string {
	if path, ok := strings.CutPrefix(location, "file:/"); ok {
		return "/" + strings.TrimLeft(path, "/")
	}
	return location
}

// Directory returns an absolute path as a file URL, because Flink resolves a path without a scheme
// in its default file system. It returns any other location unchanged.
func Directory(location string) string {
	if strings.HasPrefix(location, "/") {
		return "file://" + location
	}
	return location
}
