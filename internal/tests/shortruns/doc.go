// Package shortruns tests the files of jobs that are restarted often, with the same states or with further ones.
package shortruns
