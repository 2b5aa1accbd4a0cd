// Package expect holds the assertions on errors that the tests of many packages share. Each ends the
// test if it fails.
package expect

import (
	"errors"
	"strings"
	"testing"
)

// NoError requires a nil error.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Error requires an error whose message contains all parts.
func Error(t testing.TB, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("got no error, want one with %q", parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Fatalf("the error lacks %q: %v", part, err)
		}
	}
}

// ErrorIs requires an error that matches target.
func ErrorIs(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got the error %v, want one that wraps %v", err, target)
	}
}

// Newer requires the refusal of data that a newer version of Weir has written. Its message must contain all parts, and no
// advice to discard the data.
func Newer(t testing.TB, err error, parts ...string) {
	t.Helper()
	Error(t, err, "written by a newer version of Weir")
	Error(t, err, parts...)
	for _, advice := range []string{"--fresh", "--allow-non-restored-state", "--accept-loss", "from scratch", "drop", "delete", "new id"} {
		if strings.Contains(err.Error(), advice) {
			t.Fatalf("the refusal of newer data contains %q: %v", advice, err)
		}
	}
}
