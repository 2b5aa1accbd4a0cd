// Package windows holds the operators of windows: stream.Aggregate, stream.Apply, stream.CoGroup, stream.ProcessWindow
// and their variants. An aggregate of tumbling or sliding event-time windows with the default trigger runs on package
// pane, and all other windows run on package general.
//
// # Tests
//
// The first command runs the tests beside the operator, and also the slow ones if you add -tags long. The second
// compares the operator with a model, and restores it after a crash.
//
//	go test ./internal/operator/windows/...
//	go test ./internal/tests/operators -run Window
package windows
