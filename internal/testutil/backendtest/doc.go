// Package backendtest is the acceptance suite for keyed state backends.
//
// It applies random operations to every kind of state, including timers, TTL and windows, and
// compares the store with a simple in-memory model. It takes snapshots at random points, also while
// earlier snapshots are being written, and restores them at other parallelisms and into other
// backends. Each snapshot must equal the model as of its barrier, and all pool memory must be freed
// at the end of a test.
//
// A backend's test describes the backend with a Backend and calls Run. If the backend writes
// deltas, the test also calls RunDeltas.
package backendtest
