// Package join tests the interval join, the temporal join and the latest join of package stream.
package join
