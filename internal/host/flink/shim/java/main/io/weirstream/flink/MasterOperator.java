package io.weirstream.flink;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import org.apache.flink.runtime.checkpoint.CheckpointOptions;
import org.apache.flink.runtime.operators.coordination.OperatorEvent;
import org.apache.flink.runtime.operators.coordination.OperatorEventHandler;
import org.apache.flink.runtime.state.CheckpointStreamFactory;
import org.apache.flink.runtime.state.SnapshotResult;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.api.operators.OperatorSnapshotFutures;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;

/**
 * Represents Weir's master in the job graph. It keeps each Flink checkpoint open until the master
 * releases it, shows the metrics of the master, and ends the job when the master has finished.
 */
@SuppressWarnings("serial") // The factory creates the operator in the task.
final class MasterOperator extends AbstractStreamOperator<byte[]>
        implements OneInputStreamOperator<byte[], byte[]>, OperatorEventHandler {
    /** The message of the frame RELEASE, by carrier. It can arrive before or after the snapshot. */
    private final Map<Long, CompletableFuture<String>> releases = new ConcurrentHashMap<>();

    private final Gauges gauges;

    MasterOperator(StreamOperatorParameters<byte[]> parameters) {
        // Flink 1.20 has no constructor that takes the parameters.
        setProcessingTimeService(parameters.getProcessingTimeService());
        setup(parameters.getContainingTask(), parameters.getStreamConfig(), parameters.getOutput());
        gauges = new Gauges(getMetricGroup(), new FlinkTask(parameters.getContainingTask()));
    }

    @Override
    public void processElement(StreamRecord<byte[]> input) {
        throw new IllegalStateException("the idle source has emitted a record");
    }

    @Override
    public void handleOperatorEvent(OperatorEvent event) {
        Frame frame = (Frame) event;
        Frame.Fields fields = frame.fields();
        switch (frame.type()) {
            case Frame.RELEASE -> release(fields.number()).complete(fields.text());
            case Frame.METRICS -> gauges.update(frame);
            case Frame.FINISHED -> IdleSource.endInThisTask();
            default -> throw new IllegalStateException("unexpected " + frame);
        }
    }

    private CompletableFuture<String> release(long carrier) {
        return releases.computeIfAbsent(carrier, id -> new CompletableFuture<>());
    }

    @Override
    public OperatorSnapshotFutures snapshotState(
            long carrier, long timestamp, CheckpointOptions options, CheckpointStreamFactory streams)
            throws Exception {
        releases.entrySet().removeIf(e -> e.getKey() < carrier && e.getValue().isDone());
        CompletableFuture<String> release = release(carrier);
        OperatorSnapshotFutures futures = super.snapshotState(carrier, timestamp, options, streams);
        // These futures run one at a time, so none may depend on a later checkpoint of Flink.
        futures.setOperatorStateRawFuture(
                new FutureTask<>(
                        () -> {
                            if (!release.get().isEmpty()) {
                                throw new WeirFailure(release.get());
                            }
                            return SnapshotResult.empty();
                        }));
        return futures;
    }

    @Override
    public void notifyCheckpointAborted(long carrier) throws Exception {
        super.notifyCheckpointAborted(carrier);
        release(carrier).complete("Flink has aborted the checkpoint");
    }
}
