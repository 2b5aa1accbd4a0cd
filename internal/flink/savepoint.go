package flink

import (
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
