package file

import (
	"os"

	"github.com/weirstream/weir/internal/base/writeback"
)

// writebackBytes is the amount of data after which a writebackWriter asks the system to write.
const writebackBytes = 8 << 20

// writebackWriter appends to a new file and lets the disk work while the caller produces the rest.
// Otherwise the sync at the end would have to write the whole file. That sync is still required.
type writebackWriter struct {
	file          *os.File
	started, size int64
}

func (w *writebackWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	w.size += int64(n)
	if end := w.size - w.size%writebackBytes; end > w.started {
		writeback.Start(w.file, w.started, end-w.started)
		w.started = end
	}
	return n, err
}
