package io.weirstream.flink;

import java.lang.reflect.Field;
import java.util.Map;
import org.apache.flink.api.common.operators.MailboxExecutor;
import org.apache.flink.metrics.Counter;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.Metric;
import org.apache.flink.runtime.io.network.api.writer.ResultPartitionWriter;
import org.apache.flink.runtime.memory.OpaqueMemoryResource;
import org.apache.flink.runtime.metrics.MetricRegistry;
import org.apache.flink.runtime.metrics.groups.AbstractMetricGroup;
import org.apache.flink.streaming.runtime.tasks.StreamTask;
import org.apache.flink.streaming.runtime.tasks.mailbox.TaskMailbox;

/** What an operator needs from the internals of its task. */
record FlinkTask(StreamTask<?, ?> task) {
    /**
     * Returns an executor whose yield also runs operator events, unlike that of an operator. That is
     * safe in a task with inputs, because its checkpoints begin in the input and not in a mail.
     */
    MailboxExecutor allMail() {
        return task.getMailboxExecutorFactory().createExecutor(TaskMailbox.MIN_PRIORITY);
    }

    /** Returns the worker of the slot, which ends with its last lease. It gets the managed memory. */
    OpaqueMemoryResource<Child> leaseWorker(JobPlan plan) throws Exception {
        return task.getEnvironment()
                .getMemoryManager()
                .getSharedMemoryResourceForManagedMemory(
                        "weir-worker-" + task.getEnvironment().getJobID(),
                        bytes -> new Child(plan, "worker", bytes),
                        1.0);
    }

    /** Lets the consumers read all that the task has emitted. */
    void flushOutputs() {
        for (ResultPartitionWriter output : task.getEnvironment().getAllWriters()) {
            output.flushAll();
        }
    }

    /** Fails the task. Any thread may call it. */
    void fail(Throwable cause) {
        task.getEnvironment().failExternally(cause);
    }

    /** Replaces a gauge of the task, for the REST API and all reporters. */
    void replaceGauge(String name, Gauge<Object> gauge) {
        AbstractMetricGroup<?> group = task.getEnvironment().getMetricGroup();
        try {
            Field metrics = AbstractMetricGroup.class.getDeclaredField("metrics");
            Field registry = AbstractMetricGroup.class.getDeclaredField("registry");
            metrics.setAccessible(true);
            registry.setAccessible(true);
            synchronized (group) {
                if (((Map<?, ?>) metrics.get(group)).remove(name) instanceof Metric own) {
                    ((MetricRegistry) registry.get(group)).unregister(own, name, group);
                }
                group.gauge(name, gauge);
            }
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("cannot replace Flink's gauge " + name, e);
        }
    }

    Counter recordsIn() {
        return task.getEnvironment().getMetricGroup().getIOMetricGroup().getNumRecordsInCounter();
    }

    Counter recordsOut() {
        return task.getEnvironment().getMetricGroup().getIOMetricGroup().getNumRecordsOutCounter();
    }
}
