// Package standby judges whether a waiting process is fit to take over: a [Check] finds out whether it can restore
// the leader's checkpoints, and a [Turn] lets fitter standbys go first. The package only reads the storage.
package standby
