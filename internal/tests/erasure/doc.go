// Package erasure tests that removed data leaves the files of a job within state.erase-within. The jobs run on a
// simulated clock, and the tests search their files for the removed values.
package erasure
