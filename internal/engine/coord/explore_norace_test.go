//go:build !race

package coord

const underRace = false
