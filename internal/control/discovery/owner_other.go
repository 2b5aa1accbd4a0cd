//go:build !unix

package discovery

import "io/fs"

// isPrivate always returns true. These platforms do not report file owners, and their temporary
// directory is specific to the user.
func isPrivate(fs.FileInfo) bool { return true }

// isSecret always returns true, for the same reasons.
func isSecret(fs.FileInfo) bool { return true }
