// Package scale tests that the cost of a job grows no faster than the number of things that it handles.
//
// TestCostFollowsSize runs each scenario with n and with 10 n partitions, topics, files, open output files, operators,
// regions, open windows, waiting calls or subscribers. Each run is a child process, so its costs are its own. The larger run may
// allocate 20 times the bytes of the smaller one, where a quadratic cost takes 100 times.
//
// A scan need not allocate. If the test is built with -covermode=count, as in ".ci/run scale", it therefore also
// compares how often each block of statements has run, and names the blocks that grow too fast. Nothing is timed.
//
// # Adding a scenario
//
// Add an element to the list of its kind, such as sourceScenarios. Keep all but the one number constant, and choose an
// n at which the larger run takes about a second.
//
// With -v, the test prints the costs of each scenario. The flag -times multiplies every n, and so finds slower growth.
package scale
