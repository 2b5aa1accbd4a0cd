//go:build long

package operators

const long = true
