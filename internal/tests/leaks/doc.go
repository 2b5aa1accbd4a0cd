// Package leaks plants a marker in records and secrets, provokes failures, and searches what a job shows to others:
// its log, its error, its open routes and its jar.
package leaks
