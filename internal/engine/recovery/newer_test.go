package recovery

import (
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestNewerSnapshotIsNotDiscarded(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.publish(2, nil)
	rewriteBlob(t, j.blobs, "job/chk-2/_metadata", ofNewerVersion)
	expect.Newer(t, j.start(StartOptions{}), "job/chk-2")
	expect.Newer(t, j.startWithoutSinks(StartOptions{}), "job/chk-2")
	wantRefusal(t, j.start(StartOptions{Fresh: true}), "--fresh would drop job/chk-2", "newer version of Weir")
	if err := j.startWithoutSinks(StartOptions{Fresh: true}); err != nil {
		t.Errorf("an explicit --fresh has failed: %v", err)
	}
}

func TestNewerLedgerIsNotDiscarded(t *testing.T) {
	for _, record := range []string{`{"version":2,"attempt":1}`, `{"attempt":"of another type","version":2}`} {
		j := newLossJob(t)
		rewriteBlob(t, j.blobs, j.a.ledger.name(1), func([]byte) []byte {
			body := []byte(record + "\n")
			return fmt.Appendf(body, checksumLine, crc32.Checksum(body, castagnoli))
		})
		err := j.start(StartOptions{})
		expect.Newer(t, err, "ledger record")
		expect.ErrorIs(t, err, ErrRefused)
	}
}
