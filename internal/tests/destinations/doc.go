// Package destinations tests the starts that a job refuses because its destination has output that its directory or its
// state does not know, and the remedies that the refusals name. Each exactly-once sink runs the same cases.
package destinations
