// Package untouched gives tests slices of many gigabytes, which take memory only where they are written.
package untouched
