// Package promises tests programs that work on a release and must keep working. They use only public packages.
package promises
