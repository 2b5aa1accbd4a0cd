package flink

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// Jar is the content of the file that a cluster runs.
type Jar struct {
	// Shim is the jar with the shim's classes and the manifest.
	Shim []byte
	Plan Plan
	// Job is the content of job.json, which only the children read.
	Job []byte
	// Binaries holds at most one binary for each architecture.
	Binaries []Binary
}

// Write streams the jar to w. The same content always gives the same bytes.
func (j *Jar) Write(w io.Writer) error {
	shim, err := zip.NewReader(bytes.NewReader(j.Shim), int64(len(j.Shim)))
	if err != nil {
		return fmt.Errorf("read the shim: %w", err)
	}
	z := zip.NewWriter(w)
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, flate.BestSpeed) })
	for _, f := range shim.File {
		if f.FileInfo().IsDir() { // Java needs no entries for directories.
			continue
		}
		if err := z.Copy(f); err != nil {
			return err
		}
	}
	if err := addEntry(z, "weir/plan.properties", bytes.NewReader(j.Plan.Properties())); err != nil {
		return err
	}
	if err := addEntry(z, "weir/job.json", bytes.NewReader(j.Job)); err != nil {
		return err
	}
	for _, b := range slices.SortedFunc(slices.Values(j.Binaries), func(a, b Binary) int { return strings.Compare(a.Arch, b.Arch) }) {
		if err := addBinary(z, b); err != nil {
			return err
		}
	}
	return z.Close()
}

func addBinary(z *zip.Writer, b Binary) error {
	f, err := os.Open(b.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	return addEntry(z, "weir/bin/"+b.Arch, f)
}

func addEntry(z *zip.Writer, name string, content io.Reader) error {
	w, err := z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)})
	if err == nil {
		_, err = io.Copy(w, content)
	}
	return err
}
