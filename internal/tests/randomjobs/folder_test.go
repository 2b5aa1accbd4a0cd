//go:build long

package randomjobs

import (
	"fmt"
	"io/fs"
	"sync"
	"testing/fstest"
	"time"

	"github.com/weirstream/weir/connector/file"
)

// folder is a file system in memory. Each write adds up to three files that overlap in time to its directory "in".
type folder struct {
	slow   *slowStart
	mu     sync.Mutex
	files  fstest.MapFS
	writes int
}

func newFolder(slow *slowStart) *folder {
	return &folder{slow: slow, files: fstest.MapFS{"in": {Mode: fs.ModeDir}}}
}

func (f *folder) Open(name string) (fs.File, error) {
	if name == "in" {
		f.slow.listing.wait()
	} else {
		f.slow.opening.wait()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.files.Open(name)
}

func (f *folder) write(_ int, batch []record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes++
	parts := make([][]byte, min(1+f.writes%3, len(batch)))
	for i, v := range batch {
		part := len(parts) - 1 - i%len(parts) // The last path has the first record.
		parts[part] = fmt.Appendf(parts[part], `{"Key":%d,"At":%d,"Text":%q}`+"\n", v.Key, v.At, v.Text)
	}
	for _, lines := range parts {
		f.files[fmt.Sprintf("in/%04d.jsonl", len(f.files))] = &fstest.MapFile{Data: lines, ModTime: time.Now()}
	}
}

// seal does nothing, because a source that does not watch the folder ends by itself.
func (*folder) seal() {}

func (f *folder) source(opts ...file.Option) *file.Files[record] {
	return file.Source("in", file.JSONLines[record](), append(opts, file.In(file.FS(f)))...)
}
