package console

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
)

// device is a file of a given mode.
type device struct {
	strings.Builder
	mode fs.FileMode
}

func (d *device) Stat() (fs.FileInfo, error) { return fstest.MapFS{"f": {Mode: d.mode}}.Stat("f") }

func TestOnlyATerminalGetsEscapes(t *testing.T) {
	for mode, want := range map[fs.FileMode]string{0: "\x1b[2J\n", fs.ModeDevice | fs.ModeCharDevice: `\x1b[2J` + "\n"} {
		out := &device{mode: mode}
		w := &writer[string]{sink: Sink[string](out, "").(*sink[string])}
		if err := w.Write([]string{"\x1b[2J"}, nil); err != nil || out.String() != want {
			t.Errorf("mode %v: got %q, %v; want %q", mode, out.String(), err, want)
		}
	}
}
