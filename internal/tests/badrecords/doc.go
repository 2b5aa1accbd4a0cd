// Package badrecords tests how jobs name and divert the records on which a user function fails, and
// that user code cannot hide a failure of the engine or of another operator.
package badrecords
