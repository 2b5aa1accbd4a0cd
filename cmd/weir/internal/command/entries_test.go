//go:build long

package command

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/savepoint"
	keyed "github.com/weirstream/weir/state"
)

// visit has values that exercise escaping and encoding.
type visit struct {
	URL  string
	Tags []string
}

type odd struct {
	visit keyed.Value[visit]
	name  keyed.Value[string]
	hash  keyed.Value[[4]byte]
}

func newOdd(r *keyed.Registry) *odd {
	return &odd{keyed.ValueIn[visit](r, "visit"), keyed.ValueIn[string](r, "name"), keyed.ValueIn[[4]byte](r, "hash")}
}

func savedOdd(t *testing.T) string {
	t.Helper()
	w := savepoint.New("odd", 4)
	err := savepoint.Bootstrap(w, "odd", newOdd, func(keys *savepoint.Keys[[2]byte], o *odd) error {
		keys.Select([2]byte{1, 255})
		if err := o.visit.Set(visit{`/<x>?a=1&b=\u0026`, nil}); err != nil {
			return err
		}
		if err := o.hash.Set([4]byte{1, 2, 3, 4}); err != nil {
			return err
		}
		return o.name.Set("bad\xff")
	})
	return written(t, w, err)
}

// A URL appears unescaped in every output format.
func TestEntriesAreReadable(t *testing.T) {
	dir := savedOdd(t)
	for _, form := range []string{"text", "json", "csv", "parquet"} {
		r := weir(t, "", "inspect", dir, "--state", "odd/visit", "--output", form)
		url := `/<x>?a=1&b=\\u0026`
		r.want(t, exitDone)
		if !strings.Contains(r.out, url) {
			t.Errorf("%s without %s: %s", form, url, r.out)
		}
	}
}

func TestBytesInParquet(t *testing.T) {
	dir := savedOdd(t)
	type row struct {
		Key   []byte `parquet:"key,optional"`
		Value []byte `parquet:"value,optional"`
	}
	for state, want := range map[string]string{"odd/hash": "\x01\x02\x03\x04", "odd/name": "bad\uFFFD"} {
		r := weir(t, "", "inspect", dir, "--state", state, "--output", "parquet")
		r.want(t, exitDone)
		rows, err := parquet.Read[row](strings.NewReader(r.out), int64(len(r.out)))
		if err != nil || len(rows) != 1 || !bytes.Equal(rows[0].Key, []byte{1, 255}) || string(rows[0].Value) != want {
			t.Errorf("%s: %q, %v", state, rows, err)
		}
	}
}

// Unreadable entries must not look like absent entries.
func TestUnreadableEntries(t *testing.T) {
	dir := savedPages(t, 3, nil)
	files, err := filepath.Glob(filepath.Join(dir, "pages-*"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{"text", "json", "csv", "parquet"} {
		r := weir(t, "", "inspect", dir, "--state", "pages/last", "--output", form)
		r.want(t, exitFailed, "not found")
		if _, err := parquet.OpenFile(strings.NewReader(r.out), int64(len(r.out))); err == nil || strings.Contains(r.out, "none") {
			t.Errorf("%s does not report the unreadable entries: %q", form, r.out)
		}
	}
	// Each corruption is reported once, and the other snapshots are still read.
	r := weir(t, "", "verify", "/none/such", dir, savedPages(t, 1, nil))
	r.want(t, exitFailed, "corrupt, in 1 place.", ": intact.", "/none/such does not exist", "corrupt: "+dir)
}
