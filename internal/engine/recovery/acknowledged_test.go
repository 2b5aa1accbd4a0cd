package recovery

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/golden"
)

func TestReceiptsKeepTheirNames(t *testing.T) {
	want := Ref{Lineage: "3fa8", Attempt: 2, ID: 17, Path: "job/chk-17"}
	if got, ok := parseReceipt("job", "3fa8-2-17"); !ok || got != want || receiptName("job", want) != "job/acknowledged/3fa8-2-17" {
		t.Errorf("got %+v, %v and the name %s", got, ok, receiptName("job", want))
	}
}

func TestCautionFollowsTheTypeOfARefusalAndNotItsWords(t *testing.T) {
	for refusal, want := range map[error]bool{
		refuseOfferingScratch("use --fresh"):  true,
		refuse("-s /from scratch is missing"): false,
	} {
		err := withScratchLoss(fmt.Errorf("job: %w", refusal), true)
		if !errors.Is(err, ErrRefused) || strings.Contains(err.Error(), "Caution") != want {
			t.Errorf("got %v, want a refusal with a caution: %t", err, want)
		}
	}
}

func TestGoldenReceipt(t *testing.T) {
	want := Ref{Lineage: "3fa8", Attempt: 2, ID: 17, Path: "job/chk-17"}
	files, err := os.ReadDir(golden.Copy(t, "testdata/golden/receipts1", func() string {
		dir := t.TempDir()
		golden.File(t, filepath.Join(dir, path.Base(receiptName("job", want))), nil)
		return dir
	}))
	if err != nil || len(files) != 1 {
		t.Fatalf("got the files %v and the error %v, want one receipt", files, err)
	}
	if got, ok := parseReceipt("job", files[0].Name()); !ok || got != want {
		t.Errorf("got %+v, %v", got, ok)
	}
}

func FuzzParseReceipt(f *testing.F) {
	for _, seed := range []string{"3fa8-2-17", "a-02-1", "a-1-1.tmp", "a/b-1-1", "--"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, file string) {
		if r, ok := parseReceipt("job", file); ok && receiptName("job", r) != "job/acknowledged/"+file {
			t.Errorf("%q is read as %+v", file, r)
		}
	})
}
