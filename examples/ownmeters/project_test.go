//go:build long

package main

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/jobtest"
)

func TestBatchModeGivesSameOutput(t *testing.T) {
	o := options{readings: 12, meters: 4}
	jobtest.SameInBatch(t, o.build)
}
