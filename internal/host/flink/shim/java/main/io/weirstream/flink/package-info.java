/**
 * Runs a Weir job on Apache Flink. The Go package internal/host/remote describes the design, and
 * internal/host/remote/frame the protocol.
 *
 * <p>The job graph has one vertex per Weir stage, and the vertex "Weir master". That vertex feeds
 * the source stages, though with no records, so the whole job is one failover region and every
 * Flink checkpoint begins there.
 *
 * <p>In the JobManager, {@link io.weirstream.flink.Relay} owns the master process. In a
 * TaskManager, {@link io.weirstream.flink.StageOperator} connects one subtask with the worker
 * process of its slot. Only {@link io.weirstream.flink.FlinkCheckpoints} and {@link
 * io.weirstream.flink.FlinkTask} reach into Flink beyond its interfaces for operators and their
 * coordinators.
 */
package io.weirstream.flink;
