package file

// ReportsBacklog implements connector.BacklogReporter. It returns true with [Watch].
func (s *Files[T]) ReportsBacklog() bool { return !s.Bounded() }
