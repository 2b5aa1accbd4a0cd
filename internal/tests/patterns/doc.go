// Package patterns tests stream.Match and package pattern.
package patterns
