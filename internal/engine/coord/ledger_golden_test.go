package coord

import (
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// The files hold sampleRecords in ledger format 1. They are never rewritten.
func TestGoldenLedgerRecords(t *testing.T) {
	for i, want := range sampleRecords()[:8] {
		data, err := os.ReadFile(fmt.Sprintf("testdata/golden/ledger1/%d", i))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseRecord(data); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("record %d: got %+v, %v; want %+v", i, got, err, want)
		}
	}
}

func TestGoldenReprocessRecord(t *testing.T) {
	const stored = `{"version": 1, "kind": "restored", "attempt": 1, "reprocess": {"start_at": 0, "sources": ["in"], "publish_from": 7}}`
	want := snapshot.Reprocess{StartAt: new(int64(0)), Sources: []string{"in"}, PublishFrom: new(int64(7))}
	if got, err := parseRecord(withChecksum([]byte(stored + "\n"))); err != nil || !reflect.DeepEqual(got.Reprocess, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
