// Package join holds the operators of the interval joins, the temporal joins and the latest joins of package
// stream. They store their records in package timeline. An inner interval join stores most of them in package
// recordlog instead.
package join
