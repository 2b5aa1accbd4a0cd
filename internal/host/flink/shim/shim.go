// Package shim embeds the Java code that runs a Weir job on Apache Flink 1.20 or newer.
//
// The shim is the host that package remote expects: it starts the master in a child process of the
// JobManager and one worker per slot in a child process of a TaskManager, moves elements through
// Flink's network, and relays control messages through Flink's operator events. Its source is in
// the folder java. scripts/flink/shim.sh builds the jar, and CI checks that the jar matches the source.
//
// # The job jar
//
// A job jar has the entries of [Jar] and these:
//
//   - weir/plan.properties describes the stages and edges; see JobPlan.java.
//   - weir/job.json is copied into the private directory of each child.
//   - weir/bin/amd64 and weir/bin/arm64 are the job's binary. One is enough.
//
// A child is started as BINARY ARGS... flink child master|worker DIR MEMORY. It listens on DIR/socket,
// and ends when its standard input closes. MEMORY is its budget in bytes, or 0.
//
// If Flink passes program arguments, the shim first runs BINARY ARGS... flink child plan DIR ARGUMENTS...,
// and uses the plan.properties and job.json that this command writes to DIR instead of the jar's.
package shim

import _ "embed" // for the jar

//go:embed shim.jar
var jar string

// Jar returns the shim as a jar whose manifest names the main class.
func Jar() []byte { return []byte(jar) }
