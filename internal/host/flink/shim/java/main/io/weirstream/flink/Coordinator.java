package io.weirstream.flink;

import java.util.concurrent.CompletableFuture;
import org.apache.flink.runtime.operators.coordination.OperatorCoordinator;
import org.apache.flink.runtime.operators.coordination.OperatorEvent;

/**
 * Passes Flink's calls for one vertex to the relay of the job. Calls that all vertices get are
 * passed only for the master vertex.
 */
record Coordinator(Relay relay, int stage) implements OperatorCoordinator {
    @Override
    public void start() {}

    @Override
    public void close() {
        relay.endAttempt();
    }

    @Override
    public void executionAttemptReady(int subtask, int attempt, SubtaskGateway gateway) {
        relay.ready(stage, gateway);
    }

    @Override
    public void executionAttemptFailed(int subtask, int attempt, Throwable reason) {
        relay.endAttempt();
    }

    @Override
    public void subtaskReset(int subtask, long checkpoint) {
        relay.endAttempt();
    }

    @Override
    public void resetToCheckpoint(long checkpoint, byte[] state) {
        relay.endAttempt();
        if (stage == Relay.MASTER && checkpoint != NO_CHECKPOINT) {
            relay.restore(Pointer.decode(state));
        }
    }

    @Override
    public void handleEventFromOperator(int subtask, int attempt, OperatorEvent event) {
        relay.toMaster(stage, subtask, attempt, (Frame) event);
    }

    @Override
    public void checkpointCoordinator(long checkpoint, CompletableFuture<byte[]> state) {
        relay.carrier(checkpoint)
                .whenComplete(
                        (pointer, failure) -> {
                            if (failure != null) {
                                state.completeExceptionally(failure);
                            } else {
                                state.complete(stage == Relay.MASTER ? pointer.encode() : new byte[0]);
                            }
                        });
    }

    @Override
    public void notifyCheckpointComplete(long checkpoint) {}

    @Override
    public void notifyCheckpointAborted(long checkpoint) {
        if (stage == Relay.MASTER) {
            relay.aborted(checkpoint);
        }
    }
}
