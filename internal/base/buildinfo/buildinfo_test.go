package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestDescribe(t *testing.T) {
	const pseudo = "v0.0.0-20260301120000-0123456789ab"
	job := func(replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: "example.com/job", Version: "v3.0.0"}, Deps: []*debug.Module{
			{Path: weirModule, Version: pseudo, Replace: replace},
			{Path: weirModule + "/bench", Version: "v9.9.9"},
		}}
	}
	for name, tc := range map[string]struct {
		build      *debug.BuildInfo
		weir, main string
	}{
		"installed tool":      {&debug.BuildInfo{Main: debug.Module{Path: weirModule, Version: "v0.2.0"}}, "v0.2.0", "v0.2.0"},
		"checkout":            {&debug.BuildInfo{Main: debug.Module{Path: weirModule}}, "(devel)", "(devel)"},
		"dependency of a job": {job(nil), pseudo, "v3.0.0"},
		"replaced by a path":  {job(&debug.Module{Path: "../weir", Version: "(devel)"}), "(devel)", "v3.0.0"},
		"replaced by a tag":   {job(&debug.Module{Path: weirModule, Version: "v0.1.5"}), "v0.1.5", "v3.0.0"},
		"replaced by a fork":  {job(&debug.Module{Path: "example.com/fork", Version: "v1.0.0"}), "example.com/fork@v1.0.0", "v3.0.0"},
		"no information":      {nil, "(unknown)", "(unknown)"},
	} {
		if got := describe(tc.build); got.Weir != tc.weir || got.Main != tc.main {
			t.Errorf("%s: Weir %q, main %q; want %q, %q", name, got.Weir, got.Main, tc.weir, tc.main)
		}
	}
}

func TestAnUnreadableExecutableEqualsNoOther(t *testing.T) {
	if a, b := checksumOrRandom("buildinfo.go"), checksumOrRandom("buildinfo.go"); a != b || a == checksumOrRandom("executable.go") {
		t.Errorf("the checksums %s and %s do not identify the file", a, b)
	}
	for _, path := range []string{"missing", "."} {
		if sum := checksumOrRandom(path); sum == checksumOrRandom(path) {
			t.Errorf("%s has the constant checksum %q", path, sum)
		}
	}
}
