package coord

import (
	"fmt"
	"os"
	"reflect"
	"testing"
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
