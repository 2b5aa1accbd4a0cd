package recovery

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// A shared file is deleted with the last snapshot that refers to it. If an upload in progress may
// also refer to it, the deletion waits for that upload's acknowledgement.
func TestSharedFileDeletionAwaitsUploads(t *testing.T) {
	const f1, f2, f3 = "job/shared/L-a2-s-0-1", "job/shared/L-a2-s-0-2", "job/shared/L-a1-s-0-3"
	s := NewSharedRefs(2, 0)
	s.Hold("job/chk-1", []string{f1, f2, f3, f1})
	s.Hold("job/chk-2", []string{f2})
	wantStrings(t, "free", s.Drop("job/chk-1"), f3, f1)
	s.Hold("job/chk-1", []string{f1}) // as if uploaded under a new name
	s.Opened(3)
	s.Opened(4)
	wantStrings(t, "free while 3 and 4 are open", s.Drop("job/chk-1"))
	if !s.knows(f1) || !s.knows(f2) || s.knows(f3) {
		t.Error("want pending and referenced files to be known, and deleted files to be unknown")
	}
	s.Opened(5) // begins after the file was dropped, so it cannot refer to it
	wantStrings(t, "free while 4 is open", s.Closed(3))
	s.Hold("job/chk-4", []string{f1})
	wantStrings(t, "free while 4 refers to it", s.Closed(4))
	wantStrings(t, "free, once more", s.Closed(4))
	wantStrings(t, "free while 5 is open", s.Drop("job/chk-4"))
	wantStrings(t, "free", s.Closed(5), f1)

	s = NewSharedRefs(2, 0)
	s.keepEarlier = true
	s.Hold("job/chk-1", []string{f1, f3})
	wantStrings(t, "free of its own", s.Drop("job/chk-1"), f1)
}

// The error for a checkpoint that was copied without its shared files gives the remedy.
func TestCopyWithoutSharedFiles(t *testing.T) {
	for name, want := range map[string]string{"../shared/L-a1-rows-0-1": "take a savepoint instead", "rows-0-a1": "data file rows-0-a1 is missing"} {
		err := checkFiles(t.Context(), newStore(), "copy", &snapshot.Metadata{Files: []snapshot.File{{Name: name, Size: 1}}})
		if !errors.Is(err, errIncomplete) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
