package jobcontext

// Postgres describes how to reach a database. The zero value sets nothing.
type Postgres struct {
	// URL returns the connection string. It is nil if none is set. It is a function so
	// that printing the settings does not show the password.
	URL func() string
	// URLFile is the path of a file with the connection string. At most one of URL and URLFile is set.
	URLFile string
	// OverridesCode is true if the setting comes from a layer of the configuration that
	// takes precedence over the job's code.
	OverridesCode bool
	// SlotName replaces the job's name in the names of replication slots, unless it is empty.
	SlotName string
	// Snapshot is the value of the key postgres.snapshot.
	Snapshot int
}
