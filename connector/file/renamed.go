package file

import (
	"maps"
	"slices"
)

const (
	datedNames = "select only files that keep their names, such as logs that are rotated to dated names"
	wasRenamed = "a file seems to have been renamed or moved, as by log rotation; the source knows a file by its path, " +
		"so it may read that content twice and skip the next file with the old name; " + datedNames
)

// version is the size and the modification time of a file, which a rename keeps.
type version struct {
	size, seconds int64
	nanos         int
}

func versionOf(f Info) version { return version{f.Size, f.ModTime.Unix(), f.ModTime.Nanosecond()} }

// renamed returns one warning if remembered versions have left their paths, and are listed under other paths for the
// first time. The source skips nothing for that reason, because different files can have the same version.
func (m *seenFiles) renamed(found []Info) []fileWarning {
	arrived := map[version]string{}
	for _, f := range found {
		known, remembered := m.seen[f.Path]
		_, listed := m.listed[f.Path]
		if f.Size > 0 && (remembered && !sameVersion(known, f) || !remembered && !listed) {
			arrived[versionOf(f)] = f.Path
		}
	}
	if len(arrived) == 0 {
		return nil
	}
	left := map[string]string{} // The value is the new path.
	for path, known := range m.seen {
		if to, ok := arrived[versionOf(known)]; ok {
			left[path] = to
		}
	}
	for _, f := range found {
		if sameVersion(m.seen[f.Path], f) {
			delete(left, f.Path)
		}
	}
	if len(left) == 0 {
		return nil
	}
	from := slices.Min(slices.Collect(maps.Keys(left)))
	return []fileWarning{{wasRenamed, []any{"from", from, "to", left[from], "files", len(left)}}}
}
