package recovery

import (
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/golden"
)

// The files hold sampleRecords in ledger format 1. They are never rewritten.
func TestGoldenLedgerRecords(t *testing.T) {
	for i, want := range sampleRecords()[:8] {
		data, err := os.ReadFile(fmt.Sprintf("testdata/golden/ledger1/%d", i))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ParseRecord(data); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("record %d: got %+v, %v; want %+v", i, got, err, want)
		}
	}
}

func TestGoldenReprocessRecord(t *testing.T) {
	want := Record{Version: 1, Kind: "restored", Attempt: 1,
		Reprocess: snapshot.Reprocess{StartAt: new(int64(0)), Sources: []string{"in"}, PublishFrom: new(int64(7)), Derived: true}}
	if got, err := ParseRecord(golden.File(t, "testdata/golden/reprocess1", encodeRecord(t, want))); err != nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestGoldenFirstUnlistedRecord(t *testing.T) {
	want := Record{Version: 1, Kind: "restored", Attempt: 2, FirstUnlisted: 7}
	got, err := ParseRecord(golden.File(t, "testdata/golden/unlisted1", encodeRecord(t, want)))
	if err != nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
