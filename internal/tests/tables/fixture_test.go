//go:build long

package tables

import (
	"flag"

	"github.com/weirstream/weir/internal/testutil/tabletest"
)

var seeds = flag.Uint64("seeds", 2, "the number of random histories")

type (
	item   = tabletest.Item
	items  = tabletest.Items
	change = tabletest.Change
	rows   = tabletest.Rows
)
