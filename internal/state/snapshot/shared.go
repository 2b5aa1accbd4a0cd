package snapshot

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/storage"
)

const (
	sharedDir    = "shared"
	sharedPrefix = "../" + sharedDir + "/"
)

// SharedDir returns the directory of the files that a job's checkpoints share, relative to the
// checkpoint directory.
func SharedDir(job string) string { return path.Join(job, sharedDir) }

// SharedName returns the name under which _metadata lists a file in SharedDir. seq numbers the
// files that the subtask writes in the attempt. No two attempts use the same name: attempt numbers
// only grow within a lineage, and restart only with a new lineage.
func SharedName(lineage string, attempt int64, stage string, subtask int, seq int64) string {
	return fmt.Sprintf("%s%s-a%d-%s-%d-%d", sharedPrefix, fileName(lineage), attempt, fileName(stage), subtask, seq)
}

// IsShared reports whether a file name from _metadata refers to a file in SharedDir.
func IsShared(name string) bool { return strings.HasPrefix(name, sharedPrefix) }

// SharedWriter returns the lineage and the attempt that wrote a shared file. name is the file's
// name in SharedDir or in _metadata. ok is false if the name cannot be parsed.
func SharedWriter(name string) (lineage string, attempt int64, ok bool) {
	lineage, rest, _ := strings.Cut(path.Base(name), "-a")
	digits, _, found := strings.Cut(rest, "-")
	attempt, err := strconv.ParseInt(digits, 10, 64)
	if !found || err != nil || lineage == "" || attempt < 1 {
		return "", 0, false
	}
	return lineage, attempt, true
}

// checkFileName rejects names that point outside the snapshot's directory and SharedDir.
func checkFileName(name string) error {
	base := strings.TrimPrefix(name, sharedPrefix)
	if storage.CheckName(base) != nil || path.Base(base) != base {
		return malformed("data file %q: the name must refer to a file in the snapshot's directory or in %s", name, sharedPrefix)
	}
	return nil
}

// check validates the file names in m and every subtask's references to them.
func (m *Metadata) check() error {
	files := make(map[string]File, len(m.Files))
	native := m.nativeFiles()
	for _, f := range m.Files {
		if err := cmp.Or(checkFileName(f.Name), f.checkPack()); err != nil {
			return err
		}
		if f.Pack != "" && native[f.Name] {
			return malformed("backend file %q is in a pack", f.Name)
		}
		if _, ok := files[f.Name]; ok {
			return malformed("data file %q is listed twice", f.Name)
		}
		files[f.Name] = f
	}
	for i := range m.Operators {
		for j := range m.Operators[i].Subtasks {
			if err := m.Operators[i].Subtasks[j].check(files); err != nil {
				return fmt.Errorf("operator %q, subtask %d: %w", m.Operators[i].ID, m.Operators[i].Subtasks[j].Index, err)
			}
		}
	}
	return nil
}

func (s *Subtask) check(files map[string]File) error {
	switch {
	case s.File == "" && len(s.Deltas) > 0:
		return malformed("it lists deltas (increments) but no base file")
	case s.File != "" && s.Native != nil:
		return malformed("it lists both a data file and backend files")
	}
	for _, name := range s.DataFiles() {
		if f, ok := files[name]; !ok || f.IsList() {
			return malformed("file %q is not among the snapshot's files", name)
		}
	}
	for i := range s.Lists {
		if err := s.Lists[i].check(files); err != nil {
			return err
		}
	}
	if s.Native == nil {
		return nil
	}
	if s.Native.Format == "" {
		return malformed("its backend files have no format")
	}
	local := map[string]bool{}
	for _, f := range s.Native.Files {
		// A restore creates a local file with this name.
		if storage.CheckName(f.Local) != nil || path.Base(f.Local) != f.Local || local[f.Local] {
			return malformed("backend file name %q is invalid or listed twice", f.Local)
		}
		local[f.Local] = true
	}
	return nil
}

// DataFiles returns the names of the files with keyed state: File and its deltas, or the backend's files.
func (s *Subtask) DataFiles() []string {
	var names []string
	if s.File != "" {
		names = append([]string{s.File}, s.Deltas...)
	}
	if s.Native != nil {
		for _, f := range s.Native.Files {
			names = append(names, f.File)
		}
	}
	return names
}

// SharedFiles returns the storage paths of the shared files that m lists. dir is the directory of
// the snapshot.
func (m *Metadata) SharedFiles(dir string) []string {
	var names []string
	for _, f := range StoredFiles(m.Files) {
		if IsShared(f.Name) {
			names = append(names, path.Join(dir, f.Name))
		}
	}
	return names
}

// SharedBytes returns the total size of the shared files that m lists.
func (m *Metadata) SharedBytes() (n int64) {
	for _, f := range StoredFiles(m.Files) {
		if IsShared(f.Name) {
			n += f.Size
		}
	}
	return n
}

// nativeFiles returns the names of the files that are in a backend's own format.
func (m *Metadata) nativeFiles() map[string]bool {
	names := map[string]bool{}
	for _, op := range m.Operators {
		for _, s := range op.Subtasks {
			if s.Native != nil {
				for _, f := range s.Native.Files {
					names[f.File] = true
				}
			}
		}
	}
	return names
}
