//go:build race && long

package coord

// underRace is true if the race detector is on. Only one fiber runs at a time, so the detector
// finds little and makes an exploration ten times slower.
const underRace = true
