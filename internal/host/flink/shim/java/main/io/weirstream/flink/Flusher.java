package io.weirstream.flink;

import java.util.function.LongConsumer;

/**
 * Flushes the outputs of a task after it has emitted, at most once per buffer timeout. Unlike Flink's
 * own flushers, it needs no thread for each output, and does nothing while the task is quiet. The task
 * thread uses it.
 */
final class Flusher {
    private final long timeoutNanos;
    private final Runnable flush;
    private final LongConsumer startTimer;
    private long flushed;
    private boolean waiting;

    /**
     * Returns a flusher whose first flush does not wait.
     *
     * @param startTimer arranges a call of flush after a number of nanoseconds
     */
    Flusher(long timeoutNanos, long nowNanos, Runnable flush, LongConsumer startTimer) {
        this.timeoutNanos = timeoutNanos;
        this.flush = flush;
        this.startTimer = startTimer;
        flushed = nowNanos - timeoutNanos;
    }

    /** Notes that the task has emitted elements. */
    void emitted(long nowNanos) {
        if (waiting) {
            return;
        }
        long left = timeoutNanos - (nowNanos - flushed);
        if (left <= 0) {
            flush(nowNanos);
        } else {
            waiting = true;
            startTimer.accept(left);
        }
    }

    void flush(long nowNanos) {
        waiting = false;
        flushed = nowNanos;
        flush.run();
    }
}
