// Package embedded holds the status and the errors of a job that package runner runs in this process.
package embedded
