package recovery

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Every refusal names the obstacle, the choices and their consequences. Refusals that the ledger
// traces quote in full are not repeated here.
func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		set   func(j *lossJob)
		start StartOptions
		says  []string
	}{
		"newest is of a newer version": {
			func(j *lossJob) {
				j.publish(1, nil)
				j.publish(2, nil)
				rewriteBlob(j.T, j.blobs, "job/chk-2/_metadata", ofNewerVersion)
			},
			StartOptions{},
			[]string{"job job in memory:", "job/chk-2", "newer version of Weir", "run that version of Weir or a later one (no loss, no duplicates)", "-s memory:/job/chk-1 --rewind"},
		},
		"newest is gone": {
			func(j *lossJob) {
				j.publish(1, nil)
				j.publish(2, nil)
				j.mustStart(StartOptions{})
				if err := j.blobs.Delete(j.Context(), "job/chk-2/_metadata"); err != nil {
					j.Fatal(err)
				}
			},
			StartOptions{},
			[]string{"job/chk-2 (id 2, attempt 1)", "put it back (no loss, no duplicates)", "roll back to job/chk-1 (id 1, attempt 1) with -s memory:/job/chk-1 --rewind, after which exactly-once sinks publish the output committed since then again", "--fresh starts from scratch: all input is read again"},
		},
		"behind": {
			func(j *lossJob) { j.publish(1, nil); j.publish(2, nil) },
			StartOptions{RestorePath: "memory:/job/chk-1"},
			[]string{"job/chk-1 (id 1, attempt 1) does not include the progress of job/chk-2 (id 2, attempt 1)", "exactly-once sinks publish it twice", "Omit -s", "--rewind to accept the duplicates"},
		},
		"void by --fresh": {
			func(j *lossJob) {
				j.publish(1, nil)
				j.publish(2, nil, "2.0")
				if err := PutMarker(j.Context(), j.blobs, "job/chk-2", Ref{Lineage: j.a.Lineage, Attempt: 1, ID: 2}, 1); err != nil {
					j.Fatal(err)
				}
				j.mustStart(StartOptions{Fresh: true})
				if err := j.blobs.Delete(j.Context(), "job/chk-2/_committed"); err != nil {
					j.Fatal(err)
				}
			},
			StartOptions{RestorePath: "memory:/job/chk-2", Rewind: true},
			[]string{"job/chk-2 (id 2, attempt 1) is superseded: --fresh has since started another lineage"},
		},
		"behind, where the newest cannot be used": {
			func(j *lossJob) {
				j.publish(1, nil)
				j.publish(2, nil)
				rewriteBlob(j.T, j.blobs, "job/chk-2/_metadata", flipLastBit)
			},
			StartOptions{RestorePath: "memory:/job/chk-1"},
			[]string{"Without -s the start is also refused: the newest snapshot job/chk-2 (id 2) cannot be used"},
		},
		"fresh with committables": {
			func(j *lossJob) { j.publish(1, nil, "1.0", "1.1", "1.2", "1.3", "1.4", "1.5", "1.6") },
			StartOptions{Fresh: true},
			[]string{"job/chk-1", "7 committables of sink rows (transaction 1.0, transaction 1.1, transaction 1.2, transaction 1.3, transaction 1.4, and 2 more)", "would never be published", "which commits them (no loss, no duplicates"},
		},
		"void": {
			func(j *lossJob) {
				j.publish(1, nil)
				j.publish(2, nil, "2.0")
				j.mustStart(StartOptions{RestorePath: "memory:/job/chk-1", Rewind: true})
			},
			StartOptions{RestorePath: "memory:/job/chk-2", Rewind: true},
			[]string{"job/chk-2 (id 2, attempt 1) is superseded", "1 committable of sink rows (transaction 2.0)", "permanently lost", "attempt 2 restored the older snapshot job/chk-1 (id 1, attempt 1)", "Omit -s to resume from memory:/job/chk-1. These snapshots can be restored: -s memory:/job/chk-1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newLossJob(t)
			c.set(j)
			wantRefusal(t, j.start(c.start), c.says...)
		})
	}
}

// ofNewerVersion rewrites _metadata as a later version of Weir might write it.
func ofNewerVersion(b []byte) []byte {
	current := fmt.Appendf(nil, `"format_version": %d`, snapshot.MetadataVersion)
	b = bytes.Replace(b[:len(b)-len("crc32c 00000000\n")], current, []byte(`"format_version": 99`), 1)
	return fmt.Appendf(b, checksumLine, crc32.Checksum(b, castagnoli))
}

func TestRefusalOfAMissingSink(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	j.mustStart(StartOptions{})
	err := j.a.ResolveSinks(t.Context(), map[string]stage.Committer{})
	wantRefusal(t, err, "job job in memory:", "job/chk-1 (id 1, attempt 1)", "1 committable of sink rows (transaction 1.0)", "never be published", "Start the job once with the sink and suspend it (no loss, no duplicates")
}

// Recovery accepts the choice that a refusal offers.
func TestRefusalsOfferValidChoices(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	j.publish(2, nil, "2.0")
	rewriteBlob(t, j.blobs, "job/chk-2/_metadata", flipLastBit)
	err := j.start(StartOptions{})
	_, flags, ok := strings.Cut(err.Error(), "with -s ")
	path, _, rewind := strings.Cut(flags, " --rewind")
	if !ok || !rewind {
		t.Fatalf("no flags are offered: %v", err)
	}
	j.mustStart(StartOptions{RestorePath: path, Rewind: true})
	if j.a.Restored.ID != 1 {
		t.Errorf("restored %d", j.a.Restored.ID)
	}
}
