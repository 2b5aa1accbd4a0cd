//go:build !race && long

package coord

const underRace = false
