package memlimit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestTotalOfTheMachine(t *testing.T) {
	name := filepath.Join(t.TempDir(), "meminfo")
	for text, want := range map[string]int64{
		"MemTotal:       24563200 kB\nMemFree: 5 kB\n": 24563200 << 10,
		"MemFree: 5 kB\n":     0,
		"MemTotal: lots kB\n": 0,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := total(name); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
	if got := total(name + ".none"); got != 0 {
		t.Errorf("no file: %d", got)
	}
}

// The limit is the minimum of the machine's memory and the limits of the process's control groups,
// in cgroup v1 and v2.
func TestLimit(t *testing.T) {
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"nothing is known", nil, 0},
		{"machine", map[string]string{"proc/meminfo": "MemTotal: 1000 kB\n"}, 1000 << 10},
		{"container, version 2", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "5000\n",
		}, 5000},
		{"no limit", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n",
		}, 1000 << 10},
		{"a group around it, version 2", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "proc/self/cgroup": "0::/a/b/c\n",
			"sys/fs/cgroup/a/memory.max": "4000\n", "sys/fs/cgroup/a/b/memory.max": "3000\n", "sys/fs/cgroup/a/b/c/memory.max": "max\n",
		}, 3000},
		{"version 1", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "proc/self/cgroup": "9:cpu:/x\n4:memory:/a/b\n0::/\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n", "sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": "2000\n",
			"sys/fs/cgroup/memory/x/memory.limit_in_bytes": "7\n",
		}, 2000},
		{"memory.high of a container", map[string]string{"sys/fs/cgroup/memory.max": "5000\n", "sys/fs/cgroup/memory.high": "4000\n"}, 4000},
		{"memory.high above memory.max", map[string]string{"sys/fs/cgroup/memory.max": "5000\n", "sys/fs/cgroup/memory.high": "6000\n"}, 5000},
		{"memory.high of an ancestor", map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/memory.high": "3000\n", "sys/fs/cgroup/a/b/memory.high": "max\n",
		}, 3000},
		{"a hidden ancestor, version 1", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "proc/self/cgroup": "4:memory:/ecs/task/container\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat":           "cache 7\nhierarchical_memory_limit 2000\nhierarchical_memsw_limit 4000\n",
		}, 2000},
		{"no limit, version 1", map[string]string{
			"proc/meminfo": "MemTotal: 1000 kB\n", "sys/fs/cgroup/memory/memory.stat": "cache 7\nhierarchical_memory_limit 9223372036854771712\n",
		}, 1000 << 10},
		{"only a group", map[string]string{"proc/self/cgroup": "odd\n", "sys/fs/cgroup/memory.max": "6000\n"}, 6000},
	} {
		root := t.TempDir()
		for name, text := range c.files {
			name = filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := limitUnder(root, false); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
		hard, ok := map[string]int64{"memory.high of a container": 5000, "memory.high of an ancestor": 0, "a hidden ancestor, version 1": 1000 << 10}[c.name]
		if got := limitUnder(root, true); ok && got != hard || !ok && got != c.want {
			t.Errorf("%s: the hard limit is %d", c.name, got)
		}
	}
}

func TestFree(t *testing.T) {
	root := t.TempDir()
	if _, known := freeUnder(root); known {
		t.Error("the free memory is known without any file")
	}
	for available, want := range map[string]int64{"900": 700 << 10, "200": 200 << 10} {
		if err := errors.Join(os.MkdirAll(filepath.Join(root, "proc/self"), 0o700),
			os.WriteFile(filepath.Join(root, "proc/meminfo"), []byte("MemTotal: 1000 kB\nMemAvailable: "+available+" kB\n"), 0o600),
			os.WriteFile(filepath.Join(root, "proc/self/status"), []byte("RssAnon:\t  300 kB\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, known := freeUnder(root); got != want || !known {
			t.Errorf("got %d, %t; want %d", got, known, want)
		}
	}
}
