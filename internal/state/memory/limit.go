package memory

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Limit returns the bytes of memory that the process may use: the machine's memory, or the lowest
// limit of its control groups if that is less. It returns 0 if the limit is unknown.
func Limit() int64 { return limitUnder("/") }

// limitUnder computes Limit from the files under the directory root.
func limitUnder(root string) int64 {
	limit := total(filepath.Join(root, "proc/meminfo"))
	for _, name := range groupLimits(filepath.Join(root, "proc/self/cgroup")) {
		b, err := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", name))
		if err != nil {
			continue
		}
		// "max" and a number beyond the machine's memory are no limit.
		if n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && n > 0 && (n < limit || limit == 0) {
			limit = n
		}
	}
	return limit
}

// groupLimits returns the files, relative to the cgroup mount, that may hold the limit of the
// process's control group or of an ancestor. In a container the group has the host's path but is
// mounted as the root.
func groupLimits(name string) []string {
	files := []string{"memory.max", "memory/memory.limit_in_bytes"}
	b, err := os.ReadFile(name)
	if err != nil {
		return files
	}
	for line := range strings.Lines(string(b)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		for dir := path.Clean("/" + parts[2]); dir != "/"; dir = path.Dir(dir) {
			switch {
			case parts[1] == "":
				files = append(files, filepath.Join(dir, "memory.max"))
			case slices.Contains(strings.Split(parts[1], ","), "memory"):
				files = append(files, filepath.Join("memory", dir, "memory.limit_in_bytes"))
			}
		}
	}
	return files
}

// total reads the machine's memory from a file in the format of /proc/meminfo.
func total(name string) int64 {
	b, err := os.ReadFile(name)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		text, ok := strings.CutPrefix(line, "MemTotal:")
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(text), " kB"), 10, 64)
		if err != nil {
			return 0
		}
		return n << 10
	}
	return 0
}
