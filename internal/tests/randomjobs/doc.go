// Package randomjobs finds features that work alone and fail together. From a seed it generates a plan: sources, a
// graph of the public operators, and a life in which the sources pause, wake up, switch and end while the job fails,
// stops, stays down, rescales and runs on a schedule. Starts, single calls and initial loads can be slow, also for
// longer than the timeouts of event time. It runs the plan in virtual time, and a few plans on the stand-in for Flink.
//
//	go test -tags long ./internal/tests/randomjobs -seeds 1000
//	go test -tags long ./internal/tests/randomjobs -seeds 1000 -run 'TestRandomJobs$/^417$' -v -log
//
// A seed fixes the plan and the input, but not the order in which goroutines run, so repeat a rare failure with -count.
//
// # What is checked
//
// Every source and operator writes its results to an exactly-once sink of its own.
//
//   - A source has committed each record once.
//   - The committed results of an operator are those of its model for the committed results of its inputs. A failure
//     thus names the operator. Where the order of arrival or the wall clock decides, as in count windows, the results
//     satisfy the rules that hold for every order.
//   - Idleness makes a record late only if its own split was idle while another moved on. All input is within its
//     out-of-orderness bound, so FollowWallClock is the only other excuse. In a scheduled run, no split is idle before
//     its backlog is read. A third of the plans has a branch that dates records back, which are late whenever it is
//     overtaken.
//   - Without restarts, each record of Dedupe and of an inner temporal or latest join has one result or one reason.
//   - Event time does not stall: after each step, the watermarks have reached what the sources allow.
//
// # Adding a feature
//
// Add an entry to operatorKinds, sourceKinds or stepKinds, or a field to settings. That changes the plans of all seeds,
// so a fault that a seed has found also needs a test of its own.
package randomjobs
