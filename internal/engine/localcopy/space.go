package localcopy

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/storage/localdisk"
)

// maxReserve limits the tenth of the disk that the copy leaves free. The lsm backend may use the same
// disk, and fails if it is full. At 500 MB/s it needs 2 s for half of this reserve, and the copy
// checks once a second whether it must give space back.
const maxReserve = 2 << 30

// space describes a disk. It is zero if the system does not tell.
type space localdisk.Space

func diskSpace(dir string) space {
	s, _ := localdisk.SpaceOf(dir) // A write reports an unusable directory.
	return space(s)
}

func (s space) reserve() int64 { return min(s.Total/10, maxReserve) }

// admit returns an error unless the reserve remains after n more bytes.
func (s space) admit(n int64) error {
	if s.Total == 0 || s.Free-n >= s.reserve() {
		return nil
	}
	return fmt.Errorf("the disk has %s free, of which the copy leaves %s to others",
		humanize.Size(s.Free), humanize.Size(s.reserve()))
}

// isShort reports whether others have used half of the reserve.
func (s space) isShort() bool { return s.Free < s.reserve()/2 }
