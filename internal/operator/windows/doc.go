// Package windows holds the operators of windows: stream.Aggregate, stream.Apply, stream.CoGroup, stream.ProcessWindow
// and their variants. An aggregate of tumbling or sliding event-time windows with the default trigger runs on package
// pane, and all other windows run on package general.
package windows
