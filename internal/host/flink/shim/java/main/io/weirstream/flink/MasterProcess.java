package io.weirstream.flink;

import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * The master of one attempt. A writer thread owns the process and its other threads, so no method
 * blocks the JobManager. A master that stays silent fails. It is safe for concurrent use.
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
    private final Silence silence;
    private final Thread writer;
    private volatile Child child;
    private volatile boolean closed;

    /** Starts the master once the master of the previous attempt has ended. */
    MasterProcess(JobPlan plan, Listener listener, CompletableFuture<Void> previous) {
        this.plan = plan;
        this.listener = listener;
        silence = new Silence(plan.checkpointTimeout());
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
                // The writer cannot keep the deadline, because it blocks once a frozen master's socket is full.
                Thread watcher = new Thread(this::watch, "Weir master watcher");
                watcher.setDaemon(true);
                watcher.start();
                try {
                    write(connection);
                } finally {
                    watcher.interrupt();
                }
            }
        }
    }

    private void watch() {
        try {
            while (true) {
                TimeUnit.SECONDS.sleep(1);
                silence.tick();
            }
        } catch (WeirFailure e) {
            listener.failed(this, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // The master has been closed.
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
                Frame frame = connection.read();
                silence.heard();
                listener.received(this, frame);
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
