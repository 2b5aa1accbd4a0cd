//go:build linux || darwin

package download

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// withCopy gives the snapshot a local copy of its table, and returns the path of that file. The first calls of Link
// return the failures.
func (f *fixture) withCopy(failures ...error) string {
	mask, path := localdisk.NewMask(), filepath.Join(f.TempDir(), "copy")
	content := slices.Clone(f.content["chk-1/000001.sst"])
	mask.Apply(content, 0)
	expect.NoError(f.T, os.WriteFile(path, append(content, "trailer"...), 0o600))
	f.snapshot.Copy = Copy{HasRoom: true, Link: func(_ snapshot.File, to string) (localdisk.Mask, error) {
		if len(failures) == 0 {
			return mask, os.Link(path, to)
		}
		err := failures[0]
		failures = failures[1:]
		return 0, err
	}}
	return path
}

func TestATableOfTheCopyIsLinkedOrElseWritten(t *testing.T) {
	for name, c := range map[string]struct {
		failures []error
		damage   func([]byte) []byte
		// reads is the number of times that the table is read through the copy.
		reads  int64
		linked bool
		log    string
	}{
		"intact":        {linked: true},
		"missing":       {failures: []error{fs.ErrNotExist}, reads: 1, linked: true},
		"not kept":      {failures: []error{fs.ErrNotExist, fs.ErrNotExist}, reads: 2, log: "cannot link"},
		"another mount": {failures: []error{syscall.EXDEV}, reads: 1, log: "on one mount"},
		"altered":       {damage: func(b []byte) []byte { b[fileBytes-1]++; return b }, reads: 1},
		"shortened":     {damage: func(b []byte) []byte { return b[:fileBytes-1] }, reads: 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			path := f.withCopy(c.failures...)
			before, err := os.ReadFile(path)
			expect.NoError(t, err)
			if c.damage != nil {
				before = c.damage(before)
				expect.NoError(t, os.WriteFile(path, before, 0o600))
			}
			expect.NoError(t, f.download())
			if got := f.blobs.read.Load()/fileBytes - 1; got != c.reads {
				t.Errorf("the table was read %d times, want %d", got, c.reads)
			}
			table, err := os.Stat(f.table())
			expect.NoError(t, err)
			copied, err := os.Stat(path)
			expect.NoError(t, err)
			if os.SameFile(table, copied) != c.linked {
				t.Errorf("linked = %t, want %t", !c.linked, c.linked)
			}
			if after, err := os.ReadFile(path); !bytes.Equal(after, before) {
				t.Errorf("the copy was changed; error: %v", err)
			}
			expect.NoError(t, os.Remove(path))
			f.wantContent()
			if log := f.log.String(); !strings.Contains(log, c.log) || c.log == "" && log != "" {
				t.Errorf("the log is %q, want %q", log, c.log)
			}
		})
	}
}

func TestALinkNeedsNoSpace(t *testing.T) {
	f := newFixture(t)
	f.withCopy()
	f.free = 0
	expect.NoError(t, f.download())
	if got := f.blobs.read.Load(); got != fileBytes || f.log.Len() > 0 {
		t.Errorf("read %d bytes, want only the other file: %s", got, &f.log)
	}
}
