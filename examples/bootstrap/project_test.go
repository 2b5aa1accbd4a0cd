//go:build long

package main

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/jobtest"
)

func TestBatchModeGivesSameOutput(t *testing.T) {
	jobtest.SameInBatch(t, accounts)
}
