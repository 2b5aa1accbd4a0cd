// Package reports tests what a job reports, and what it must not reveal.
//
//   - The files badrecords_*_test.go test how jobs name and divert the records on which a user function fails, and
//     that user code cannot hide a failure of the engine or of another operator.
//   - The files reasons*_test.go test that a job accounts for its records: each reason of package health must appear
//     in the status, in the message of a failed test and on the stand-in for Flink, and a job without results must
//     say why.
//   - The files warnings_*_test.go test the warnings and the refusals of a job at its start, and try their remedies.
//   - The files leaks_*_test.go plant a marker in records and secrets, provoke failures, and search what a job shows
//     to others: its log, its error, its open routes and its jar.
package reports
