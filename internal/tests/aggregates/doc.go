// Package aggregates tests the running aggregates, Dedupe and partitioning of package stream.
package aggregates
