package io.weirstream.flink;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.apache.flink.api.common.operators.MailboxExecutor;
import org.apache.flink.runtime.memory.OpaqueMemoryResource;
import org.apache.flink.runtime.operators.coordination.OperatorEvent;
import org.apache.flink.runtime.operators.coordination.OperatorEventGateway;
import org.apache.flink.runtime.operators.coordination.OperatorEventHandler;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.OneInputStreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;
import org.apache.flink.util.OutputTag;

/**
 * Connects one subtask of a Weir stage with Flink. One Flink record is one Weir element.
 *
 * <p>A reader thread always reads the socket, and queues the elements. The task thread does all
 * writing and emitting, and waits for the worker only by running mail.
 *
 * <p>Flink's barrier directly follows Weir's in every channel: the operator emits up to the frame
 * PASSED before it lets Flink's barrier go, and emits nothing after that frame until then.
 */
@SuppressWarnings("serial") // The factory creates the operator in the task.
final class StageOperator extends AbstractStreamOperator<byte[]>
        implements OneInputStreamOperator<byte[], byte[]>, OperatorEventHandler {
    /** The number of frames after which other mail and the input get a turn. */
    private static final int FRAMES_PER_MAIL = 64;

    private final JobPlan plan;
    private final int stage;
    private final OperatorEventGateway coordinator;
    private final FlinkTask task;
    private final Map<Integer, OutputTag<byte[]>> outputs = new HashMap<>();

    // open sets these fields.
    private MailboxExecutor mail;
    private OpaqueMemoryResource<Child> worker;
    private Connection connection;
    private Thread reader;
    private Flusher flusher;

    // Both threads use these fields.
    /** The frames ELEMENT and PASSED, in order. Credit bounds them. */
    private final Queue<Frame> queue = new ConcurrentLinkedQueue<>();

    private final NavigableSet<Long> abandoned = new ConcurrentSkipListSet<>();
    private final AtomicLong balance = new AtomicLong(Window.INITIAL_CREDIT);
    private final AtomicBoolean scheduled = new AtomicBoolean();
    private volatile boolean waiting;
    private volatile boolean done;
    private volatile boolean closed;

    // The task thread owns these fields.
    private final Window window = new Window(System.nanoTime());
    private final StreamRecord<byte[]> record = new StreamRecord<>(null);
    /** The carrier of the last frame PASSED. */
    private long passed;
    /** The newest carrier that has left this subtask or can no longer do so. */
    private long released;

    StageOperator(
            StreamOperatorParameters<byte[]> parameters,
            JobPlan plan,
            int stage,
            OperatorEventGateway coordinator) {
        // Flink 1.20 has no constructor that takes the parameters.
        setProcessingTimeService(parameters.getProcessingTimeService());
        setup(parameters.getContainingTask(), parameters.getStreamConfig(), parameters.getOutput());
        this.plan = plan;
        this.stage = stage;
        this.coordinator = coordinator;
        task = new FlinkTask(parameters.getContainingTask());
        List<JobPlan.Edge> edges = plan.edges();
        for (int i = 0; i < edges.size(); i++) {
            if (edges.get(i).from() == stage) {
                outputs.put(i, Main.tag(i));
            }
        }
    }

    @Override
    public void open() throws Exception {
        mail = task.allMail();
        flusher = new Flusher(plan.bufferTimeoutNanos(), System.nanoTime(), task::flushOutputs, this::flushAfter);
        worker = task.leaseWorker(plan);
        connection = worker.getResourceHandle().connect();
        int subtask = getRuntimeContext().getTaskInfo().getIndexOfThisSubtask();
        write(Frame.of(Frame.HELLO, Frame.VERSION, plan.fingerprint(), stage, subtask));
        Gauges gauges = new Gauges(getMetricGroup(), task);
        reader = new Thread(() -> read(gauges), "Weir reader " + getOperatorName() + " " + subtask);
        reader.setDaemon(true);
        reader.start();
    }

    private void read(Gauges gauges) {
        try {
            while (true) {
                receive(connection.read(), gauges);
            }
        } catch (IOException e) {
            if (!closed && !done) {
                task.fail(worker.getResourceHandle().explain(e));
            }
        } catch (Throwable e) {
            if (!closed) {
                task.fail(e);
            }
        }
    }

    private void receive(Frame frame, Gauges gauges) throws Exception {
        switch (frame.type()) {
            case Frame.ELEMENT, Frame.PASSED -> {
                queue.add(frame);
                schedule();
            }
            case Frame.CREDIT -> {
                balance.addAndGet(frame.fields().number());
                if (waiting) {
                    schedule();
                }
            }
            case Frame.ABANDONED -> abandon(frame.fields().number());
            case Frame.DONE -> {
                done = true;
                schedule();
            }
            case Frame.CONTROL -> coordinator.sendEventToCoordinator(frame);
            case Frame.METRICS -> gauges.update(frame);
            case Frame.FAILED -> throw WeirFailure.of(frame);
            default -> throw new WeirFailure("the worker has sent an unexpected " + frame);
        }
    }

    private void abandon(long carrier) {
        abandoned.add(carrier);
        schedule();
    }

    /** Makes the task thread emit, and ends its current yield. */
    private void schedule() {
        try {
            if (!scheduled.getAndSet(true)) {
                mail.execute(this::emit, "emit Weir's elements");
            }
        } catch (RejectedExecutionException e) {
            LOG.debug("The task is ending and takes no more mail", e);
        }
    }

    private void emit() throws WeirFailure {
        scheduled.set(false);
        boolean emitted = false;
        for (int i = 0; !holding() && !done && !queue.isEmpty(); i++) {
            if (i == FRAMES_PER_MAIL) {
                schedule();
                break;
            }
            Frame frame = queue.remove();
            if (frame.type() == Frame.PASSED) {
                passed = frame.fields().number();
                continue;
            }
            byte[] element = frame.body();
            output.collect(outputs.get(Frame.edge(element)), record.replace(element));
            emitted = true;
            task.recordsOut().inc(Frame.records(element) - 1L); // Flink has counted one.
            long grant = window.consumed(element.length, System.nanoTime());
            if (grant > 0) {
                write(Frame.of(Frame.CREDIT, grant));
            }
        }
        if (emitted) {
            flusher.emitted(System.nanoTime());
        }
    }

    private void flushAfter(long nanos) {
        long due = getProcessingTimeService().getCurrentProcessingTime() + TimeUnit.NANOSECONDS.toMillis(nanos);
        getProcessingTimeService().registerTimer(due, time -> flusher.flush(System.nanoTime()));
    }

    /** Reports whether Weir's barrier has left and Flink's has yet to follow. */
    private boolean holding() {
        return passed > released && !abandoned.contains(passed);
    }

    @Override
    public void processElement(StreamRecord<byte[]> input) throws Exception {
        byte[] element = input.getValue();
        if (balance.get() <= 0) {
            await(() -> balance.get() > 0);
        }
        task.recordsIn().inc(Frame.records(element) - 1L); // Flink has counted one.
        balance.addAndGet(-element.length);
        write(new Frame(Frame.ELEMENT, element));
    }

    @Override
    public void prepareSnapshotPreBarrier(long carrier) throws Exception {
        release(carrier - 1);
        write(Frame.of(Frame.ALIGNED, carrier));
        if (!outputs.isEmpty()) {
            await(() -> passed >= carrier || abandoned.contains(carrier));
        }
        release(carrier); // Flink sends its barrier before it runs the next mail.
    }

    private void release(long carrier) {
        released = Math.max(released, carrier);
        abandoned.headSet(released, true).clear();
        schedule();
    }

    @Override
    public void notifyCheckpointAborted(long carrier) throws Exception {
        super.notifyCheckpointAborted(carrier);
        abandon(carrier);
    }

    /** Runs mail until the condition holds or the job has ended. */
    private void await(BooleanSupplier condition) throws InterruptedException {
        waiting = true;
        while (!condition.getAsBoolean() && !done) {
            mail.yield();
        }
        waiting = false;
    }

    @Override
    public void handleOperatorEvent(OperatorEvent event) {
        try {
            write((Frame) event);
        } catch (WeirFailure e) {
            task.fail(e);
        }
    }

    private void write(Frame frame) throws WeirFailure {
        try {
            if (!done) {
                connection.write(frame);
            }
        } catch (IOException e) {
            if (Thread.currentThread().isInterrupted()) {
                throw new WeirFailure("the task was canceled");
            }
            throw worker.getResourceHandle().explain(e);
        }
    }

    @Override
    @SuppressWarnings("try") // The resources are only closed, in reverse order and even if one fails.
    public void close() throws Exception {
        closed = true;
        try (OpaqueMemoryResource<Child> lease = worker;
                Connection socket = connection) {
            super.close();
        }
        if (reader != null) {
            reader.join();
        }
    }
}
