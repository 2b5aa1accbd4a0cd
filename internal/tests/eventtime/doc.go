// Package eventtime tests event time in whole jobs: idle inputs, the watermarks that survive a restart, the switch of a
// hybrid source, and the event time that is assigned after a source.
package eventtime
