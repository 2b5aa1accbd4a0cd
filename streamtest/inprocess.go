package streamtest

// The sources and sinks of this package implement connector.ProcessBound.
const boundToTest = "it exchanges its records with a test in the same process"

func (*feed[T]) InProcess() (string, bool)      { return boundToTest, true }
func (*logSource[T]) InProcess() (string, bool) { return boundToTest, true }
func (sink[T]) InProcess() (string, bool)       { return boundToTest, true }
func (*jobOutput[T]) InProcess() (string, bool) { return boundToTest, true }
