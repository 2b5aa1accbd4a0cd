package server

import (
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// savepointAction is what a request does with a location.
type savepointAction string

const (
	// writeSavepoint creates a savepoint below the location.
	writeSavepoint savepointAction = "write"
	// deleteSavepoint deletes the savepoint at the location, which is its directory or its _metadata.
	deleteSavepoint savepointAction = "delete"
)

// allowedLocation returns the location to use for a request that names where, or an error with
// status 403 if Config.SavepointDirs does not allow it. It returns "" for "".
func (s *Server) allowedLocation(where string, action savepointAction) (string, error) {
	if where == "" || len(s.SavepointDirs) == 0 {
		return where, nil
	}
	roots := s.SavepointDirs
	if dir := s.Checkpoints.SavepointDir; dir != "" && !slices.Contains(roots, dir) {
		roots = append([]string{dir}, roots...)
	}
	for _, root := range roots {
		if allowed, ok := confine(root, where, action); ok {
			return allowed, nil
		}
	}
	return "", httpErrorf(http.StatusForbidden, `requests may not %s a savepoint at %q: add the location to the job's option http.savepoint-dirs, or use one without ".." and other URL parameters below %s`,
		action, where, strings.Join(roots, " or "))
}

// confine reports whether the action on where stays below root, and returns the location to use.
// That is the location that was checked, in normalized form.
func confine(root, where string, action savepointAction) (allowed string, ok bool) {
	root, rootErr := location.Normalize(root)
	allowed, err := location.Normalize(where)
	if rootErr != nil || err != nil || hasDotDot(where) || location.IsURL(root) != location.IsURL(allowed) {
		return "", false
	}
	// touched are the directories that must be root or below it.
	touched := []string{allowed}
	if action == deleteSavepoint {
		savepoint := allowed
		parent, name, err := location.Split(savepoint)
		if err == nil && name == snapshot.MetadataName {
			savepoint = parent
			parent, _, err = location.Split(savepoint)
		}
		if err != nil {
			return "", false
		}
		touched = []string{savepoint, parent}
	}
	isBelow := isBelowDirectory
	if location.IsURL(root) {
		isBelow = isBelowURL
		// Without the parameters of root, the same bucket name could lead to another server.
		if _, parameters, has := strings.Cut(root, "?"); has && !strings.Contains(allowed, "?") {
			allowed += "?" + parameters
		}
	}
	return allowed, !slices.ContainsFunc(touched, func(dir string) bool { return !isBelow(root, dir) })
}

// hasDotDot reports whether a path or URL has the element "..". It treats a backslash as a
// separator, as some storages do.
func hasDotDot(where string) bool {
	if u, err := url.Parse(where); err == nil && location.IsURL(where) {
		where = u.Path
	}
	return slices.Contains(strings.FieldsFunc(where, func(r rune) bool { return r == '/' || r == '\\' }), "..")
}

// isBelowURL reports whether the normalized URL where is root or below it. Parameters can select
// the server and the credentials, so where must have those of root, or none.
func isBelowURL(root, where string) bool {
	r, rootErr := url.Parse(root)
	u, err := url.Parse(where)
	return rootErr == nil && err == nil && !u.ForceQuery &&
		u.Scheme == r.Scheme && u.User.String() == r.User.String() && u.Host == r.Host &&
		(u.RawQuery == "" || u.RawQuery == r.RawQuery) &&
		strings.HasPrefix(u.Path+"/", strings.TrimSuffix(r.Path, "/")+"/")
}

// isBelowDirectory reports whether the absolute path is root or below it, after following symbolic
// links.
func isBelowDirectory(root, path string) bool {
	root, rootErr := resolveLinks(root)
	path, err := resolveLinks(path)
	if rootErr != nil || err != nil {
		return false
	}
	relative, err := filepath.Rel(root, path)
	return err == nil && filepath.IsLocal(relative)
}

// resolveLinks follows the symbolic links in an absolute path whose last elements need not exist.
// A link to a missing target is an error.
func resolveLinks(path string) (string, error) {
	var missing []string
	for {
		_, err := os.Lstat(path)
		if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			break
		}
		dir, name := filepath.Split(path)
		if missing = append(missing, name); len(missing) > maxMissingElements {
			return "", err
		}
		path = filepath.Clean(dir)
	}
	path, err := filepath.EvalSymlinks(path)
	slices.Reverse(missing)
	return filepath.Join(path, filepath.Join(missing...)), err
}

// maxMissingElements bounds the work of resolveLinks.
const maxMissingElements = 255
