package localcopy

import (
	"errors"
	"os"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

var errNoMask = errors.New("the local file has no mask")

// link implements download.Copy.Link. The copy never writes to a file that has its name, and deletes a file only by
// removing that name, so it cannot change the link.
func (r *reading) link(f snapshot.File, to string) (localdisk.Mask, error) {
	it := newItem(r.lineage, r.dir, f)
	if err := os.Link(r.copy.folder.Path(it.key), to); err != nil {
		return 0, err
	}
	// The mask is read from the link, because the name in the copy may stand for another file by now.
	file, err := os.Open(to)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	mask, err := readMask(file, it)
	switch {
	case err != nil:
		return 0, err
	case mask == 0: // A database would accept the blocks of any other such file.
		return 0, errNoMask
	}
	r.copy.stoodIn(it)
	return mask, nil
}
