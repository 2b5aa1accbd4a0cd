// Package stored tests that the savepoints of each release open, and that values come out of state as they went in.
package stored
