package worker

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

func TestRestoreOpensOnlyTheFilesOfItsKeyGroups(t *testing.T) {
	blobs := mem.New()
	r := &Restored{Blobs: blobs, Dir: "chk", files: map[string]snapshot.File{}}
	op := &snapshot.Operator{ID: "count", Parallelism: 4, MaxParallelism: 8}
	for i := range op.Parallelism {
		op.Subtasks = append(op.Subtasks, snapshot.Subtask{Index: i, File: fmt.Sprint("count-", i)})
		f := snapshot.File{Name: op.Subtasks[i].File}
		err := blobs.Put(t.Context(), "chk/"+f.Name, func(w io.Writer) (err error) {
			f.Size, f.CRC, err = snapshot.NewFileWriter(w, snapshot.None).Close()
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		r.files[f.Name] = f
	}
	if err := blobs.Delete(t.Context(), "chk/count-2"); err != nil {
		t.Fatal(err)
	}
	// The missing file holds the key groups 4 and 5.
	for first := range 8 {
		for last := first; last < 8; last++ {
			err := r.readKeyed(t.Context(), op, keygroup.Range{First: first, Last: last}, nil)
			if needed := first <= 5 && last >= 4; needed != errors.Is(err, storage.ErrNotFound) || !needed && err != nil {
				t.Errorf("key groups %d to %d: %v", first, last, err)
			}
		}
	}
}
