// Package memlimit reads how much memory the machine and the control groups allow the process.
package memlimit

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
func Limit() int64 { return limitUnder("/", false) }

// HardLimit is Limit without memory.high, and without the limits of groups that the process cannot see.
func HardLimit() int64 { return limitUnder("/", true) }

// Free returns the bytes that the process can still allocate: the part of Limit that it does not use,
// or the machine's available memory if that is less. known is false if the system does not report them.
func Free() (bytes int64, known bool) { return freeUnder("/") }

func freeUnder(root string) (bytes int64, known bool) {
	limit := limitUnder(root, false)
	bytes = limit - number(filepath.Join(root, "proc/self/status"), "RssAnon:")<<10
	if available := number(filepath.Join(root, "proc/meminfo"), "MemAvailable:") << 10; available > 0 {
		bytes = min(bytes, available)
	}
	return max(bytes, 0), limit > 0
}

// limitUnder computes Limit or HardLimit from the files under the directory root.
func limitUnder(root string, hard bool) int64 {
	limit := total(filepath.Join(root, "proc/meminfo"))
	for _, name := range groupLimits(filepath.Join(root, "proc/self/cgroup")) {
		if base := filepath.Base(name); hard && (base == "memory.high" || base == "memory.stat") {
			continue
		}
		if n := groupLimit(filepath.Join(root, "sys/fs/cgroup", name)); n > 0 && (n < limit || limit == 0) {
			limit = n
		}
	}
	return limit
}

// groupLimit returns the limit in one file of groupLimits, or 0 if the file sets no limit.
func groupLimit(name string) int64 {
	if filepath.Base(name) == "memory.stat" {
		return number(name, "hierarchical_memory_limit ")
	}
	return number(name, "")
}

// filesV1 returns the files with the limits of a group in cgroup v1. Only memory.stat shows the
// limit of an ancestor that the container cannot see, such as a task of Amazon ECS.
func filesV1(dir string) []string {
	return []string{filepath.Join("memory", dir, "memory.limit_in_bytes"), filepath.Join("memory", dir, "memory.stat")}
}

// filesV2 returns the files with the limits of a group in cgroup v2. Above memory.high, the kernel
// throttles the process.
func filesV2(dir string) []string {
	return []string{filepath.Join(dir, "memory.max"), filepath.Join(dir, "memory.high")}
}

// groupLimits returns the files, relative to the cgroup mount, that may hold the limit of the
// process's control group or of an ancestor. In a container the group has the host's path but is
// mounted as the root.
func groupLimits(name string) []string {
	files := append(filesV1(""), filesV2("")...)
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
				files = append(files, filesV2(dir)...)
			case slices.Contains(strings.Split(parts[1], ","), "memory"):
				files = append(files, filesV1(dir)...)
			}
		}
	}
	return files
}

// total reads the machine's memory from a file in the format of /proc/meminfo.
func total(name string) int64 { return number(name, "MemTotal:") << 10 }

// number returns the number on the first line of a file that begins with prefix. It returns 0 if
// there is no such line, or if the line has a word such as "max".
func number(name, prefix string) int64 {
	b, err := os.ReadFile(name)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		text, ok := strings.CutPrefix(line, prefix)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(text), " kB"), 10, 64)
		if err != nil {
			return 0
		}
		return n
	}
	return 0
}
