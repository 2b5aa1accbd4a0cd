package jobcontext

// Load is the status of a source's initial load when an attempt begins.
type Load uint8

const (
	// LoadNotAwaited means that no operator waits for the load.
	LoadNotAwaited Load = iota
	// LoadPending means that an operator waits for the load.
	LoadPending
	// LoadRestored means that an operator needs the load, and that the snapshot holds all of it.
	LoadRestored
)

// LateBacklog is the reader of a connector.Reloader whose initial load can end before the backlog of this start does.
type LateBacklog interface {
	// BacklogRead reports whether the reader has emitted that backlog. It is called between polls after
	// the initial load, and only if Values.TracksBacklog is true.
	BacklogRead() bool
}
