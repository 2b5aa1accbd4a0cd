package config

import "strings"

// nearest returns the name that key most likely misspells, or "". It prefers the closest name
// within an edit distance of a sixth of the key's length (at least 2), and falls back to the
// shortest name that ends in key.
func nearest(key string, names []string) string {
	best, distance := "", max(2, len(key)/6)+1
	for _, n := range names {
		if len(key)-len(n) >= distance {
			continue // The distance is at least this difference.
		}
		if d := editDistance(key, n); d < distance {
			best, distance = n, d
		}
	}
	if best != "" {
		return best
	}
	for _, n := range names {
		if strings.HasSuffix(n, "."+key) && (best == "" || len(n) < len(best)) {
			best = n
		}
	}
	return best
}

// editDistance returns the number of insertions, deletions, replacements and swaps of adjacent
// bytes that turn a into b. It ignores case.
func editDistance(a, b string) int {
	a, b = strings.ToLower(a), strings.ToLower(b)
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}
