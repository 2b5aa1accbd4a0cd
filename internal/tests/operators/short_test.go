//go:build !long

package operators

const long = false
