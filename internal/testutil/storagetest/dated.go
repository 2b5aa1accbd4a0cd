package storagetest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// dated tests the methods of storage.Dated, which all of Weir's storages implement.
func dated(t *testing.T, b storage.Blobs) {
	d, ok := b.(storage.Dated)
	if !ok {
		t.Fatalf("%T does not implement storage.Dated", b)
	}
	expect.NoError(t, d.Put(t.Context(), "logs/a", write("12345")))
	expect.NoError(t, d.PutIfAbsent(t.Context(), "logs/b/c", []byte("123")))
	expect.NoError(t, d.Put(t.Context(), "other", write("")))
	first := wantDated(t, d, "logs", "logs/a", "logs/b/c")
	wantDated(t, d, "", "logs/a", "logs/b/c", "other")
	wantDated(t, d, "nothing")

	expect.NoError(t, d.Put(t.Context(), "logs/a", write("1234567")))
	if again := wantDated(t, d, "logs", "logs/a", "logs/b/c"); again["logs/a"].Before(first["logs/a"]) || !again["logs/b/c"].Equal(first["logs/b/c"]) {
		t.Errorf("modification times were %v, and %v after logs/a was rewritten", first, again)
	}
	for _, name := range []string{"nothing", "logs", "logs/a/below"} {
		_, _, err := d.Stat(t.Context(), name)
		expect.ErrorIs(t, err, storage.ErrNotFound)
	}
	_, _, err := d.Stat(t.Context(), "../a")
	expect.ErrorIs(t, err, storage.ErrName)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err = d.Stat(ctx, "logs/a")
	expect.ErrorIs(t, err, context.Canceled)
}

// wantDated checks that a listing and Stat agree, and returns the times.
func wantDated(t *testing.T, d storage.Dated, prefix string, want ...string) map[string]time.Time {
	t.Helper()
	var names []string
	times := map[string]time.Time{}
	expect.NoError(t, d.ListDated(t.Context(), prefix, func(name string, size int64, written time.Time) error {
		names, times[name] = append(names, name), written
		n, at, err := d.Stat(t.Context(), name)
		if err != nil || n != size || !at.Equal(written) || at.IsZero() {
			t.Errorf("%s: the listing has size %d and time %v, Stat has size %d and time %v: %v", name, size, written, n, at, err)
		}
		return nil
	}))
	if !slices.Equal(names, want) {
		t.Errorf("list of %q: %q, want %q", prefix, names, want)
	}
	return times
}
