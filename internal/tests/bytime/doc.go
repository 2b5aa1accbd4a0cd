// Package bytime compares the operators that keep state by time with the same operators on the store alone.
package bytime
