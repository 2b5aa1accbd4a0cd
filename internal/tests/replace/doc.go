// Package replace tests how one job replaces another: the report of a stop, --start-at,
// --publish-from and --dry-run. It also tests where a job without state begins.
package replace
