// Package replace tests how one job replaces another: the report of a stop, --start-at,
// --publish-from and --dry-run.
package replace
