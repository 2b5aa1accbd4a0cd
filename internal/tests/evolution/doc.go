// Package evolution changes a type across a restore, in every place that stores a type of the user.
package evolution
