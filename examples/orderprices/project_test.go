//go:build long

package main

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/jobtest"
)

func TestBatchModeGivesSameOutput(t *testing.T) {
	o := options{orders: 20}
	jobtest.SameInBatch(t, o.build)
}
