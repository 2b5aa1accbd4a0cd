// Package location parses and opens storage locations as users write them: a directory or a URL.
// Normalize, Join and Split work on the text alone. An Opener maps locations to storages, using the
// schemes that the job has registered.
package location

import (
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
)

const fileScheme = "file://"

// IsURL reports whether where is a storage URL rather than a directory. A file:// URL counts as a
// directory.
func IsURL(where string) bool {
	scheme, _, ok := strings.Cut(where, "://")
	return ok && scheme != "file" && scheme != "" && !strings.ContainsAny(scheme, "/.")
}

// Normalize returns where in the form that the ledger stores. A directory becomes absolute. A URL
// gets a clean path without a trailing slash, except for the root of a URL without a host.
func Normalize(where string) (string, error) {
	if IsURL(where) {
		u, err := parse(where)
		if err != nil {
			return "", err
		}
		return u.String(), nil
	}
	return filepath.Abs(strings.TrimPrefix(where, fileScheme))
}

// RefuseTilde returns an error if where begins with a tilde, which only a shell replaces by a home directory.
func RefuseTilde(where string) error {
	if !strings.HasPrefix(strings.TrimPrefix(where, fileScheme), "~") {
		return nil
	}
	return fmt.Errorf("the directory %q begins with ~, which only a shell expands: write the absolute path", where)
}

// parse parses a storage URL. It rejects a password, which would appear in logs.
func parse(where string) (*url.URL, error) {
	u, err := url.Parse(where) // hdfs:///weir has no host: it refers to the configured default file system.
	switch {
	case err != nil:
		return nil, fmt.Errorf("%q is not a valid storage URL: use the form s3://bucket/weir", forMessage(where))
	case u.Host == "" && u.Scheme != "hdfs" || u.Opaque != "" || u.Fragment != "":
		return nil, fmt.Errorf("%s is not a valid storage URL: use the form s3://bucket/weir", forMessage(where))
	}
	if _, set := u.User.Password(); set {
		return nil, fmt.Errorf("%s contains a password: remove it, and supply credentials in the usual way for that storage", forMessage(where))
	}
	setPath(u, path.Clean("/"+u.Path))
	return u, nil
}

// setPath sets the path of u and drops a lone slash. A URL without a host keeps the slash, because
// a name joined to it would otherwise become the host.
func setPath(u *url.URL, p string) {
	if p == "/" && u.Host != "" {
		p = ""
	}
	u.Path, u.RawPath = p, ""
}

// forMessage returns a URL without secrets and parameters. It redacts first, because a password may
// contain a question mark.
func forMessage(where string) string { return withoutQuery(redact.URL(where)) }

func withoutQuery(where string) string {
	where, _, _ = strings.Cut(where, "?")
	return where
}

// Join appends path elements to a directory or URL. It drops the URL's parameters.
func Join(base string, names ...string) string {
	if !IsURL(base) {
		return path.Join(append([]string{base}, names...)...)
	}
	base = withoutQuery(base)
	scheme, rest, _ := strings.Cut(base, "://")
	return scheme + "://" + path.Join(append([]string{rest}, names...)...)
}

// Split splits a normalized directory or URL into its parent and its last element. A URL's
// parameters stay with the parent.
func Split(where string) (parent, name string, err error) {
	if !IsURL(where) {
		return filepath.Dir(where), filepath.Base(where), nil
	}
	u, err := parse(where)
	if err != nil {
		return "", "", err
	}
	if u.Path == "" || u.Path == "/" {
		return "", "", fmt.Errorf("%s is the root of a storage: add the name of a directory in it", forMessage(where))
	}
	name = path.Base(u.Path)
	setPath(u, path.Dir(u.Path))
	return u.String(), name, nil
}
