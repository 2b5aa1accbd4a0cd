// Package windows holds the operators of windows: stream.Aggregate, stream.Apply, stream.CoGroup, stream.ProcessWindow
// and their variants. An aggregate of tumbling or sliding event-time windows with the default trigger runs on package
// pane, and all other windows run on package general.
//
// A record is late for a window once the watermark has reached the window's last millisecond plus the allowed lateness.
// Each of the two engines applies that rule: paneOp.locate in panes.go, and Engine.closed in general/engine.go.
//
// # Tests
//
// The first command runs the tests beside the operator, and also the slow ones if you add -tags long. The second
// compares the operator with a model, and restores it after a crash.
//
//	go test ./internal/operator/windows/...
//	go test ./internal/tests/operators -run Window
package windows
