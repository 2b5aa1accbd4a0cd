//go:build long

package state

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
)

// mislabeling is the default codec as a release with twmb/avro 1.12 has described it; see the files in codec/testdata.
type mislabeling[T any] struct{ codec.Codec[T] }

func (c mislabeling[T]) Format() codec.Format {
	f := c.Codec.Format()
	f.Schema = strings.ReplaceAll(f.Schema, `"long"`, `"string"`)
	return f
}

type timedVisit struct {
	At   codec.UnixMillis
	Page string
}

func restoreMislabeled[New any](t *testing.T, want New) {
	t.Helper()
	c, err := codec.For[timedVisit]()
	ok(t, err)
	s, old := newStore(t, 1, declareEvery[timedVisit](false, []Option{Codec[timedVisit](mislabeling[timedVisit]{c})}))
	s.seek(0)
	visit := timedVisit{1_700_000_000_000, "home"}
	ok(t, old.value.Set(visit))
	ok(t, old.list.Add(visit))
	stored := s.snapshot(t)

	s, now := newStore(t, 1, declareEvery[New](false, nil))
	s.load(t, stored)
	s.seek(0)
	got, err := now.value.Get()
	ok(t, err)
	equals(t, "value", got, want)
	all, err := now.list.Get()
	ok(t, err)
	equals(t, "list", all, []New{want})
}

func TestRestoresNumbersThatAreDeclaredAsStrings(t *testing.T) {
	type (
		grown struct {
			User, Page string
			At         codec.UnixMillis
		}
		shrunk struct{ At codec.UnixMillis }
	)
	const at = 1_700_000_000_000
	restoreMislabeled(t, timedVisit{at, "home"})
	restoreMislabeled(t, grown{"", "home", at})
	restoreMislabeled(t, shrunk{at})
	evolve(t, []shrunk{{at}}, []grown{{At: at}})
	evolve(t, []timedVisit{{at, "home"}}, []grown{{"", "home", at}})
}
