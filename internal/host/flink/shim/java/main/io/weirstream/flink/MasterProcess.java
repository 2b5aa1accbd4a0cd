package io.weirstream.flink;

import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * The master of one attempt. A writer thread owns the process and its reader thread, so no method
 * blocks the JobManager. It is safe for concurrent use.
 */
final class MasterProcess {
    /** Receives what the master sends. Its methods may still be called after close. */
    interface Listener {
        void received(MasterProcess from, Frame frame) throws Exception;

        void failed(MasterProcess from, Throwable cause);
    }

    private final JobPlan plan;
    private final Listener listener;
    private final BlockingQueue<Frame> outbox = new LinkedBlockingQueue<>();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();
    private final Thread writer;
    private volatile Child child;
    private volatile boolean closed;

    /** Starts the master once the master of the previous attempt has ended. */
    MasterProcess(JobPlan plan, Listener listener, CompletableFuture<Void> previous) {
        this.plan = plan;
        this.listener = listener;
        writer = new Thread(() -> run(previous), "Weir master writer");
        writer.setDaemon(true);
        writer.start();
    }

    void send(Frame frame) {
        outbox.add(frame);
    }

    /** Ends the master. The future completes when its process has exited. */
    CompletableFuture<Void> close() {
        closed = true;
        if (child != null) {
            child.stop();
        }
        writer.interrupt();
        return ended;
    }

    private void run(CompletableFuture<Void> previous) {
        try {
            previous.join();
            if (!closed) {
                serve();
            }
        } catch (Throwable e) {
            listener.failed(this, e);
        } finally {
            ended.complete(null);
        }
    }

    private void serve() throws IOException, WeirFailure, InterruptedException {
        try (Child started = new Child(plan, "master", 0)) {
            child = started;
            try (Connection connection = started.connect()) {
                Thread reader = new Thread(() -> read(connection), "Weir master reader");
                reader.setDaemon(true);
                reader.start();
                write(connection);
            }
        }
    }

    private void write(Connection connection) throws InterruptedException {
        while (!closed) {
            try {
                connection.write(outbox.take());
            } catch (IOException e) {
                // The reader reports the failure, after the frames that the master has already sent.
                outbox.clear();
            }
        }
    }

    private void read(Connection connection) {
        try {
            while (true) {
                listener.received(this, connection.read());
            }
        } catch (IOException e) {
            if (!closed) {
                listener.failed(this, child.explain(e));
            }
        } catch (Throwable e) {
            listener.failed(this, e);
        }
    }
}
