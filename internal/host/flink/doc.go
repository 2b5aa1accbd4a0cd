// Package flink packages a job for an Apache Flink cluster and controls it through the cluster's
// REST API. A [Jar] holds the shim, the plan and the job's binary. A [Client] submits the jar, and
// a [Watcher] turns the state of the submitted job into events.
package flink
