// Package load tests stream.LoadFirst, the backlog of a start and scheduled runs in whole jobs.
package load
