// Package operators compares each family of operators of the packages stream and table with a naive model on seeded
// input, and restores it after a crash. It does both on the backends heap and lsm.
//
// The package needs no build tag and no server, which makes it the quick check of a change. The tag long adds seeds,
// and the flag -seeds sets their number. The special cases of each family are beside it, in internal/operator.
package operators
