// Package reasons tests that a job accounts for its records: each reason of package health must appear in the status,
// in the message of a failed test and on the stand-in for Flink, and a job without results must say why.
package reasons
