package flink

import (
	"debug/elf"
	"fmt"
	"os"
	"slices"
)

// Binary is a program that can run on a cluster.
type Binary struct {
	Path string
	// Arch is amd64 or arm64.
	Arch string
	// Dynamic is true if the program needs a dynamic linker and shared libraries.
	Dynamic bool
}

// InspectBinary reads the header of the file at path. It returns an error unless the file is a
// Linux program for amd64 or arm64.
func InspectBinary(path string) (Binary, error) {
	const remedy = "build the job with CGO_ENABLED=0 GOOS=linux GOARCH=amd64 (or arm64) go build, and pass the result with --binary FILE"
	file, err := os.Open(path)
	if err != nil {
		return Binary{}, fmt.Errorf("read the job's binary: %w", err)
	}
	defer file.Close()
	f, err := elf.NewFile(file)
	if err != nil {
		return Binary{}, fmt.Errorf("%s is not a Linux program (%w): %s", path, err, remedy)
	}
	b := Binary{Path: path, Arch: map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[f.Machine]}
	switch {
	case f.OSABI != elf.ELFOSABI_NONE && f.OSABI != elf.ELFOSABI_LINUX, f.Type != elf.ET_EXEC && f.Type != elf.ET_DYN:
		return Binary{}, fmt.Errorf("%s is not a Linux program (%v, %v): %s", path, f.OSABI, f.Type, remedy)
	case b.Arch == "" || f.Class != elf.ELFCLASS64:
		return Binary{}, fmt.Errorf("%s is a program for %v, not for amd64 or arm64: %s", path, f.Machine, remedy)
	}
	b.Dynamic = slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	return b, nil
}
