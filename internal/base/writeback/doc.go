// Package writeback lets the disk write a growing file early, so that its final sync is short.
package writeback
