// Package changes tests restores into a changed job: each row of docs/reference/changes.md, and random
// sequences of accepted changes.
package changes
