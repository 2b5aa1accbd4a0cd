package io.weirstream.flink;

/** The receiver's side of flow control, as frame.Window in Go. One thread uses it. */
final class Window {
    static final long INITIAL_CREDIT = 4 << 10;
    private static final long MAX_WINDOW = 1 << 20;
    private static final double WINDOW_NANOS = 100e6;

    /** The credit that has been granted and not consumed. */
    private long inFlight = INITIAL_CREDIT;

    private double recent;
    private long last;

    Window(long nowNanos) {
        last = nowNanos;
    }

    /** Notes that an element was consumed, and returns the credit to grant, or 0. */
    long consumed(int bytes, long nowNanos) {
        double share = (nowNanos - last) / WINDOW_NANOS;
        last = nowNanos;
        recent = share > 1 ? bytes / share : recent * (1 - share) + bytes;
        inFlight -= bytes;
        long window = Math.min(Math.max((long) recent, INITIAL_CREDIT), MAX_WINDOW);
        long grant = window - inFlight;
        if (grant < window / 4) {
            return 0;
        }
        inFlight += grant;
        return grant;
    }
}
