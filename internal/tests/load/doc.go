// Package load tests lookups, the backlog of a start and scheduled runs in whole jobs.
package load
