//go:build long

package main

import (
	"os"
	"testing"

	"github.com/weirstream/weir/examples/internal/strict"
)

func TestRealPoisonRecord(t *testing.T) {
	servers := os.Getenv("WEIR_KAFKA")
	if servers == "" {
		t.Skip("WEIR_KAFKA is not set: no real broker")
	}
	testPoison(t, servers, strict.Logger(t, "poison record"))
}
