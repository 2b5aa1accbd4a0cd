//go:build long

package main

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/jobtest"
)

func TestBatchModeGivesSameOutput(t *testing.T) {
	o := options{events: 9, count: 3}
	jobtest.SameInBatch(t, o.groups)
}
