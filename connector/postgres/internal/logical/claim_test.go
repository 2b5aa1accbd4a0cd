package logical

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestClaimWaitsForSignsOfLife(t *testing.T) {
	idle := slotUse{exists: true}
	beat := func(text string) slotUse { return slotUse{exists: true, beats: []string{text}} }
	sent := func(position string) slotUse { return slotUse{exists: true, process: 1, position: position} }
	for _, c := range []struct {
		name     string
		entitled bool
		// looks has one element for each second, and the last element repeats.
		looks []slotUse
		want  int
	}{
		{"first start", false, []slotUse{{}}, 0},
		{"fresh start", true, []slotUse{idle}, 0},
		{"lost directory", false, []slotUse{idle}, 30},
		{"restart", false, []slotUse{beat("1"), beat("2"), idle}, 601},
		{"restart beside a fresh start", true, []slotUse{beat("1"), beat("2"), idle}, 601},
		{"restart of an older release", false, []slotUse{sent("1"), sent("2"), idle}, 601},
		{"return", false, []slotUse{idle, idle, beat("1"), idle}, 602},
		{"failed machine", true, []slotUse{{exists: true, process: 1, beats: []string{"1"}}, beat("1")}, 30},
		{"dropped slot", false, []slotUse{beat("1"), beat("2"), idle, {}}, 3},
	} {
		claim, second := slotClaim{patience: 30 * time.Second, entitled: c.entitled}, 0
		for second < 1000 && claim.observe(c.looks[min(second, len(c.looks)-1)], time.Unix(int64(second), 0)) != nil {
			second++
		}
		if second != c.want {
			t.Errorf("%s: the job gets the slot after %d s, want %d s", c.name, second, c.want)
		}
	}
}

func TestOnlyEarlierAttemptsAreSucceeded(t *testing.T) {
	ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.FormerLineages = map[string]int64{"former": 3} })
	name := func(source, lineage string, attempt int64) sessionName {
		return sessionName{shortHash(source), shortHash(lineage), attempt}
	}
	for other, want := range map[sessionName]bool{
		name("db", "own", 4): true, name("db", "own", 5): false, name("db", "own", 6): false, name("other", "own", 4): false,
		name("db", "former", 3): true, name("db", "former", 4): false, name("db", "foreign", 1): false, {}: false,
	} {
		if got := name("db", "own", 5).succeeds(ctx, parseSession(1, other.String()+" 7").name); got != want {
			t.Errorf("%v: got %v", other, got)
		}
	}
}

func FuzzParseSession(f *testing.F) {
	f.Add("weir source 0123456789ab 0123456789ab 1 2")
	f.Add("weir source")
	f.Fuzz(func(t *testing.T, text string) {
		name := parseSession(1, text).name
		if again := parseSession(1, name.String()); again.name != name || again.beats {
			t.Errorf("%q is %v, which parses as %v", text, name, again)
		}
	})
}

func TestRivalOutlastsARestore(t *testing.T) {
	s := NewSource(nil, nil)
	AddTable[int, item](s, "items")
	data := stored(t, "source-rival-v2.bin")
	restored, err := s.EnumeratorCodec().Decode(data)
	expect.NoError(t, err)
	e, err := s.NewEnumerator(nil, &restored)
	expect.NoError(t, err)
	next, err := e.Snapshot(1)
	expect.NoError(t, err)
	if again, err := s.EnumeratorCodec().Append(nil, next); err != nil || string(again) != string(data) {
		t.Errorf("the next checkpoint has %q, error %v", again, err)
	}
}
