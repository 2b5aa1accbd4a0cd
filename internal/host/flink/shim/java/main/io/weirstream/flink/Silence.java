package io.weirstream.flink;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The deadline for the next frame of a master. A master that lives sends its gauges at least every 10 s, also during a
 * restore of any length. This class counts ticks and reads no clock, so a pause of the JobManager counts as one second.
 * It is safe for concurrent use.
 */
final class Silence {
    /** A short checkpoint timeout must not expire between two frames of a healthy master. */
    private static final long MIN_SECONDS = 30;

    private final long limit;
    private final AtomicLong seconds = new AtomicLong();

    Silence(Duration checkpointTimeout) {
        limit = Math.max(checkpointTimeout.plusMillis(999).toSeconds(), MIN_SECONDS);
    }

    /** Notes that a frame has arrived. */
    void heard() {
        seconds.set(0);
    }

    /** Notes that at least one second has passed since the last tick, and fails after the deadline. */
    void tick() throws WeirFailure {
        if (seconds.incrementAndGet() > limit) {
            throw new WeirFailure(
                    "Weir's master has sent nothing for " + limit + " s: check whether its process was stopped,"
                            + " and whether the JobManager's container lacks memory or CPU time");
        }
    }
}
