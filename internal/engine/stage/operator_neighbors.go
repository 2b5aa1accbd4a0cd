package stage

// Neighbors returns the operators that run in the same task, including that of c, or nil if no task runs the operator.
// They need not be open. The caller must not change the slice.
func (c *Context) Neighbors() []Operator {
	if c.task == nil {
		return nil
	}
	return c.task.Operators
}
