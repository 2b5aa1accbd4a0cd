// Package windows tests the window operators of package stream.
package windows
