//go:build long

package file

import (
	"slices"
	"testing"
	"time"
)

func TestRenamedFileIsReportedOnce(t *testing.T) {
	monday := func(path string) Info { return Info{path, 100, epoch} }
	tuesday := func(path string) Info { return Info{path, 100, epoch.Add(time.Hour)} }
	for name, c := range map[string]struct {
		listings [][]Info
		warnings int
	}{
		"rotated":        {[][]Info{{monday("log.1")}, {tuesday("log.1"), monday("log.2")}}, 1},
		"moved":          {[][]Info{{monday("new/a")}, {monday("done/a")}}, 1},
		"hidden a while": {[][]Info{{monday("a")}, {}, {monday("b")}}, 1},
		"equal versions": {[][]Info{{monday("a")}, {monday("a"), monday("b")}}, 0},
		"replaced":       {[][]Info{{monday("a")}, {tuesday("a")}}, 0},
		"empty":          {[][]Info{{{"a", 0, epoch}}, {{"b", 0, epoch}}}, 0},
	} {
		for _, reread := range []bool{false, true} {
			m := newSeenFiles(day)
			m.reread = reread
			var warnings []fileWarning
			for _, found := range append(c.listings, c.listings[len(c.listings)-1]) {
				_, odd := m.take(found, epoch.Add(2*time.Hour))
				warnings = append(warnings, odd...)
			}
			warnings = slices.DeleteFunc(warnings, func(w fileWarning) bool { return w.what != wasRenamed })
			if len(warnings) != c.warnings {
				t.Errorf("%s, reread %t: got %v, want %d warnings", name, reread, warnings, c.warnings)
			}
		}
	}
}
