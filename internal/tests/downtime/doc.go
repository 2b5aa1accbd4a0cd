// Package downtime tests that downtime and backlogs expire no state too early, and that state expires nevertheless.
// The jobs run in virtual time.
package downtime
