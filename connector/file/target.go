package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector"
	blobs "github.com/weirstream/weir/internal/storage"
)

// target is a parsed path, directory or pattern.
type target struct {
	where string
	// dir is the leading part of where that has no wildcards.
	dir string
	// elems holds the path elements after dir. If it is empty, everything in dir matches.
	elems []string
}

// newTarget parses where. The elements of a pattern have the syntax of path.Match, or are "**",
// which matches any number of directories.
func newTarget(where string) (target, error) {
	if where == "" {
		return target{}, invalid("file source: empty path; name a file, a directory or a pattern")
	}
	t := target{where: where, dir: path.Clean(filepath.ToSlash(where))}
	elems := strings.Split(t.dir, "/")
	if i := slices.IndexFunc(elems, isPattern); i >= 0 {
		t.dir, t.elems = strings.Join(elems[:i], "/"), elems[i:]
		switch {
		case i == 0:
			t.dir = "."
		case t.dir == "":
			t.dir = "/"
		}
	}
	return t, nil
}

func isPattern(elem string) bool { return strings.ContainsAny(elem, `*?[\`) }

// resolve takes the leading elements with brackets or backslashes literally, as far as files
// or directories of these names exist. The rest must be a valid pattern.
func (t target) resolve(ctx context.Context, s Storage) (target, error) {
	for len(t.elems) > 0 && !strings.Contains(t.elems[0], "*") && strings.ContainsAny(t.elems[0], `[\`) {
		n := 1
		for n < len(t.elems) && !isPattern(t.elems[n]) {
			n++
		}
		literal := path.Join(t.dir, path.Join(t.elems[:n]...))
		found, err := hasFiles(ctx, s, literal)
		if err != nil {
			return t, err
		}
		if !found {
			break
		}
		t.dir, t.elems = literal, t.elems[n:]
	}
	for _, e := range t.elems {
		if _, err := path.Match(e, ""); err != nil {
			return t, connector.Fatal(fmt.Errorf("no file has this name, and as a pattern %q is invalid: %w", t.where, err))
		}
	}
	return t, nil
}

// hasFiles reports whether name is a file, or a directory with a file below it.
func hasFiles(ctx context.Context, s Storage, name string) (bool, error) {
	found := false
	err := s.List(ctx, name, true, func(Info) error {
		found = true
		return io.EOF
	})
	if found || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, blobs.ErrName) {
		return found, nil
	}
	return false, err
}

// deep reports whether the subdirectories of dir must be listed.
func (t target) deep() bool {
	return len(t.elems) != 1 || t.elems[0] == "**"
}

// matches reports whether a listed path matches the target.
func (t target) matches(listed string) bool {
	listed = path.Clean(filepath.ToSlash(listed))
	if listed == t.dir { // the target names this file directly
		return len(t.elems) == 0
	}
	rel := strings.TrimPrefix(listed, "/") // A key in a bucket can begin with a slash.
	if t.dir != "." {
		rel = strings.TrimPrefix(strings.TrimPrefix(listed, t.dir), "/")
	}
	elems := t.elems
	if len(elems) == 0 {
		elems = []string{"**"}
	}
	return match(elems, strings.Split(rel, "/"))
}

// match reports whether names match the elements of a pattern. Wildcards do not match hidden names.
func match(elems, names []string) bool {
	for len(elems) > 0 {
		if elems[0] == "**" {
			if len(elems) == 1 {
				return len(names) > 0 && !anyHidden(names)
			}
			for i := range names {
				if match(elems[1:], names[i:]) {
					return true
				}
				if hidden(names[i]) {
					return false
				}
			}
			return false
		}
		if len(names) == 0 || hidden(names[0]) && !hidden(elems[0]) {
			return false
		}
		if ok, err := path.Match(elems[0], names[0]); !ok || err != nil {
			return false
		}
		elems, names = elems[1:], names[1:]
	}
	return len(names) == 0
}

// hidden reports whether a name begins with "." or "_". By convention such files hold no data.
func hidden(name string) bool { return name[:min(1, len(name))] == "." || strings.HasPrefix(name, "_") }

func anyHidden(names []string) bool {
	for _, n := range names {
		if hidden(n) {
			return true
		}
	}
	return false
}
