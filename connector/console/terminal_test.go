package console_test

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/console"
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
		w, err := console.Sink[string](out, "").NewWriter(&connectortest.Context{})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write([]string{"\x1b[2J"}, nil); err != nil || out.String() != "0> "+want {
			t.Errorf("mode %v: got %q, %v; want %q", mode, out.String(), err, "0> "+want)
		}
	}
}
