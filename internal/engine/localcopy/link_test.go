package localcopy

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestALinkStandsInForTheOriginal(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, 1000)
		m = f.checkpoint(nil, m.Files, 2000)
		f.corrupt(m, 0)
		_, local := c.Reading(f.blobs, dirOf(m), m)
		to := filepath.Join(f.TempDir(), "table")
		_, err := local.Link(m.Files[1], to)
		expect.ErrorIs(f.T, err, fs.ErrNotExist)
		mask, err := local.Link(m.Files[0], to)
		f.must(err)
		pass(time.Minute)
		f.wantLog("was written again")

		c.Close(true)
		got, err := os.ReadFile(to)
		f.must(err)
		mask.Apply(got, 0)
		if !bytes.HasPrefix(got, f.content[path.Join(dirOf(m), m.Files[0].Name)]) {
			f.Error("the link has other content")
		}
	})
}

func TestAFileOfVersion2IsReadButNotLinked(t *testing.T) {
	withFixture(t, func(f *fixture) {
		old := f.open()
		m := f.checkpoint(old, nil, 1000)
		old.Close(false)
		downgrade(f, m)
		c := f.open()
		f.restore(c, m, 0)
		_, local := c.Reading(f.blobs, dirOf(m), m)
		_, err := local.Link(m.Files[0], filepath.Join(f.TempDir(), "table"))
		expect.ErrorIs(f.T, err, errNoMask)
	})
}

// downgrade replaces the only file of the copy with one of version 2.
func downgrade(f *fixture, m *snapshot.Metadata) {
	it := newItem(m.Lineage, dirOf(m), m.Files[0])
	content := f.content[path.Join(dirOf(m), it.Name)]
	sums := localdisk.Sums{Blocks: blocks}
	_, _ = sums.Write(content)
	f.must(os.WriteFile(f.files()[0], bytes.Join([][]byte{content, sums.Table(), []byte(it.key)}, nil), 0o600))
}
