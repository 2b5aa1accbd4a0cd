// Package starts tests the life of a job's directory and destinations across starts.
//
//   - The files replace_*_test.go test how one job replaces another: the report of a stop, --start-at,
//     --publish-from and --dry-run. They also test where a job without state begins.
//   - The files destinations_*_test.go test the starts that a job refuses because its destination has output that its
//     directory or its state does not know, and the remedies that the refusals name. Each exactly-once sink runs the
//     same cases.
//   - The files shortruns_*_test.go test the files of jobs that are restarted often, with the same states or with
//     further ones.
//   - The files erasure*_test.go test that removed data leaves the files of a job within state.erase-within. The jobs
//     run on a simulated clock, and the tests search their files for the removed values.
package starts
