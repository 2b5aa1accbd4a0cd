// Package buildinfo reports the version of Weir that is linked into the running
// program. The Go toolchain records the version in every binary, so no constant
// has to be updated for a release. The package also identifies the executable and its arguments.
package buildinfo

import (
	"runtime"
	"runtime/debug"
)

const weirModule = "github.com/weirstream/weir"

const (
	// devel is the toolchain's version for source that has none: a directory named
	// by a replace directive, or a checkout built without version control stamping.
	devel = "(devel)"
	// unknown is the version in a binary that was built without module information.
	unknown = "(unknown)"
)

// Info describes the running binary. The JSON form is the output of
// "version --output json".
type Info struct {
	// Weir is a tag such as "v0.2.0", a pseudo-version, "(devel)" or "(unknown)".
	// If a fork replaces Weir, the value is "PATH@VERSION" of the fork.
	Weir string `json:"weir"`
	// Main is the version of the module that contains the main package.
	Main string `json:"main"`
	// Go is the version of the toolchain, such as "go1.26.0".
	Go string `json:"go"`
	// Platform is "GOOS/GOARCH".
	Platform string `json:"platform"`
}

// Read returns the description of the running binary. Each call parses the build
// information again, so Read does not belong on a hot path.
func Read() Info {
	build, _ := debug.ReadBuildInfo() // The result is nil if the binary has none.
	return describe(build)
}

// String returns one line, such as "weir v0.2.0 go1.26.0 linux/amd64".
func (i Info) String() string { return "weir " + i.Weir + " " + i.Go + " " + i.Platform }

func describe(build *debug.BuildInfo) Info {
	info := Info{Weir: unknown, Main: unknown, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if build == nil {
		return info
	}
	info.Main = version(&build.Main)
	for _, m := range append([]*debug.Module{&build.Main}, build.Deps...) {
		if m.Path == weirModule {
			info.Weir = version(m)
		}
	}
	return info
}

// version returns the version of the source that was compiled for m. The version
// that go.mod requires is irrelevant when a replace directive overrides it.
func version(m *debug.Module) string {
	source := m
	if m.Replace != nil {
		source = m.Replace
	}
	switch {
	case source.Version == "" || source.Version == devel:
		return devel
	case source.Path != m.Path:
		return source.Path + "@" + source.Version
	}
	return source.Version
}
