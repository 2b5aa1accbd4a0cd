package localdisk

// Space describes a file system.
type Space struct {
	// Free is the number of bytes that the process may still write, and Total is the size of the file system.
	Free, Total int64
	// InMemory is true if files take memory and no disk.
	InMemory bool
}
