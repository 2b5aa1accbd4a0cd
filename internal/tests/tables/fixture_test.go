//go:build long

package tables

import (
	"flag"

	"github.com/weirstream/weir/internal/testutil/tabletest"
	"github.com/weirstream/weir/stream"
)

var seeds = flag.Uint64("seeds", 2, "the number of random histories")

type (
	item   = tabletest.Item
	items  = tabletest.Items
	change = tabletest.Change
	rows   = tabletest.Rows
)

var backends = []stream.StateBackend{stream.Heap, stream.LSM}

// primaryKey is the key of the rows in Kafka topics.
type primaryKey struct{ ID int64 }
