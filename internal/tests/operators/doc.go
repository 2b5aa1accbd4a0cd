// Package operators compares each family of operators of the packages stream and table with a naive model on seeded
// input, and restores it after a crash. It does both on the backends heap and lsm.
//
// With the tag long, it also tests the running aggregates, Dedupe and partitioning of package stream (aggregates_* and
// partition_test.go), and compares the operators that keep state by time with the same operators on the store alone
// (bytime_*). The flag -all runs each seed of that comparison with every setting.
//
// The other tests need no build tag and no server, which makes them the quick check of a change. The tag long adds seeds,
// and the flag -seeds sets their number. The special cases of each family are beside it, in internal/operator.
package operators
