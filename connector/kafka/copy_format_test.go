package kafka

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func storedTransactionFile(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "transactions", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestGoldenTransactions(t *testing.T) {
	v1 := Transaction{ID: "p.lin.1.out.0.2", ProducerID: 7, Epoch: 3, EndTxn: 5, Opened: time.UnixMilli(1000), Timeout: time.Minute, Topics: []string{"orders"}}
	v2 := v1
	v2.Topics = []string{"orders", "weir-markers"}
	v2.copy = &txnCopy{markerTopic: "weir-markers", previous: 3_000_001, log: segmentlog.Part{
		Lineage: "lin", Attempt: 1, Checkpoint: 4, Format: logRecordCodec{}.Format(),
		Segments: []segmentlog.Segment{{Number: 3, Size: 40, Uncompressed: 100, Records: 2, CRC: 9}},
	}}
	// A transaction without a copy is still written as in version 1.
	for name, want := range map[string]Transaction{"transaction-v1.bin": v1, "transaction-v2.bin": v2} {
		stored := storedTransactionFile(t, name)
		if got, err := (transactionCodec{}).Decode(stored); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s holds %+v, %v", name, got, err)
		}
		if written, err := (transactionCodec{}).Append(nil, want); err != nil || !bytes.Equal(written, stored) {
			t.Errorf("%s is written as %q, %v", name, written, err)
		}
	}
}

func TestGoldenNote(t *testing.T) {
	note, err := decodeNote(storedTransactionFile(t, "note-v1.json"))
	if want := (hangingNote{1, "p.lin.1.out.0.2", []string{"orders[1]"}}); err != nil || !reflect.DeepEqual(note, want) {
		t.Errorf("the note is %+v, %v", note, err)
	}
	_, err = decodeNote([]byte(`{"version":2,"partitions":7}`))
	expect.Newer(t, err)
}

func FuzzCopy(f *testing.F) {
	f.Add(storedTransactionFile(f, "transaction-v2.bin"))
	f.Fuzz(func(t *testing.T, data []byte) {
		txn, err := transactionCodec{}.Decode(data)
		if err != nil || !txn.HasCopy() {
			return
		}
		if c := txn.copy; c.published(0) != 0 || c.published(c.marker()) != len(c.log.Files()) {
			t.Errorf("the markers do not cover %+v", c)
		}
	})
}
