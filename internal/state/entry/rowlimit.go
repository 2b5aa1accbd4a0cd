package entry

import "github.com/weirstream/weir/internal/state/memory"

// MaxRowBytes is the size of the largest row on disk, be it the state of a key or an element of a collection. Pebble
// stores lengths in 32 bits and panics at a batch of 4 GiB, which also holds the row's key and a few small rows.
const MaxRowBytes int64 = 4<<30 - 1<<20

// RowRemedy is the remedy for state that is too large for a row.
const RowRemedy = memory.SplitByKey + ", or use the heap backend"
