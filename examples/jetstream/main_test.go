package main

import (
	"testing"

	"github.com/weirstream/weir/streamtest"
)

func TestCountsContinueAfterARestore(t *testing.T) {
	h := streamtest.Process(t, func(e event) string { return e.Account }, newCounter)
	h.Push(event{1, "ann"}, event{2, "ben"}, event{3, "ann"})
	h.Expect(counted{1, "ann", 1}, counted{2, "ben", 1}, counted{3, "ann", 2})
	h.Rescale(2)
	h.Push(event{4, "ben"})
	h.Expect(counted{4, "ben", 2})
}
