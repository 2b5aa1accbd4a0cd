package io.weirstream.flink;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.flink.runtime.operators.coordination.OperatorCoordinator.Context;
import org.apache.flink.runtime.operators.coordination.OperatorCoordinator.SubtaskGateway;
import org.apache.flink.util.ExceptionUtils;

/**
 * The state that the coordinators of one job share in the JobManager. It starts a master when all
 * subtasks run, relays frames between them, and offers Flink's checkpoints to the master as carriers.
 * Any failure ends the attempt, and Flink then restarts all subtasks. No method blocks.
 */
final class Relay implements MasterProcess.Listener {
    /** The stage index of the master vertex. */
    static final int MASTER = -1;

    private record Address(long stage, long subtask) {}

    /** A checkpoint of Flink. It leaves when loaded completes. */
    private record Carrier(long id, Pointer pointer, CompletableFuture<Pointer> loaded) {}

    private final JobPlan plan;
    private final int stages;
    private final Map<Integer, Context> vertices = new HashMap<>();
    /** The pointer that Flink has restored. It is empty if there is none. */
    private Pointer restored = new Pointer("", 0, "");
    /** The last attempt that a master of this relay has recorded in the ledger, or 0. */
    private long recorded;

    private CompletableFuture<Void> previousMaster = CompletableFuture.completedFuture(null);

    // These fields describe the current attempt.
    private final Map<Address, SubtaskGateway> gateways = new HashMap<>();
    /** The futures of the events that no subtask has confirmed. */
    private final Set<CompletableFuture<?>> deliveries = ConcurrentHashMap.newKeySet();
    /** The master is null until all subtasks run, and after it has finished. */
    private MasterProcess master;
    /** Whether the ledger has recorded the attempt of the master. */
    private boolean claimed;
    /** The newest carrier, or null. Flink begins one at a time. */
    private Carrier carrier;
    /** The carrier of the stop with which the master has finished, or 0. */
    private long stop;

    private Relay(JobPlan plan) {
        this.plan = plan;
        stages = plan.stages().size();
    }

    /** Returns the relay of a job, and adds a vertex to it. */
    static Relay join(JobPlan plan, int stage, Context context) {
        context.getCoordinatorStore().putIfAbsent(Relay.class, new Relay(plan));
        Relay relay = (Relay) context.getCoordinatorStore().get(Relay.class);
        synchronized (relay) {
            relay.vertices.put(stage, context);
        }
        return relay;
    }

    synchronized void restore(Pointer pointer) {
        restored = pointer;
    }

    synchronized void ready(int stage, SubtaskGateway gateway) {
        gateways.put(new Address(stage, gateway.getSubtask()), gateway);
        int subtasks = vertices.values().stream().mapToInt(Context::currentParallelism).sum();
        if (gateways.size() < subtasks) {
            return;
        }
        List<Object> begin = new ArrayList<>(List.of(Frame.VERSION, plan.fingerprint(), jobId(), recorded));
        begin.addAll(List.of(restored.job(), restored.attempt(), restored.savepoint()));
        for (int i = 0; i < stages; i++) {
            begin.add(vertices.get(i).currentParallelism());
        }
        master = new MasterProcess(plan, this, previousMaster);
        master.send(Frame.of(Frame.BEGIN, begin.toArray()));
    }

    private String jobId() {
        return new FlinkCheckpoints(vertices.get(MASTER)).jobId();
    }

    /** Ends the master and forgets the subtasks. It may be called repeatedly. */
    synchronized void endAttempt() {
        closeMaster();
        gateways.clear();
        // The next checkpoint waits for all earlier events. Flink holds back the events that follow a
        // checkpoint, and never resolves them if it restarts the subtask during that checkpoint.
        deliveries.forEach(delivery -> delivery.complete(null));
        claimed = false;
        stop = 0;
    }

    private void closeMaster() {
        if (master != null) {
            previousMaster = master.close();
            master = null;
        }
        if (carrier != null) {
            refuse(carrier.id(), "Weir's attempt has ended");
        }
    }

    /** Relays a frame of a subtask, unless that subtask belongs to an attempt that has ended. */
    synchronized void toMaster(int stage, int subtask, int attempt, Frame frame) {
        SubtaskGateway gateway = gateways.get(new Address(stage, subtask));
        if (master != null && gateway != null && gateway.getExecution().getAttemptNumber() == attempt) {
            master.send(frame);
        }
    }

    /** Returns the future of a checkpoint that Flink has begun. Each vertex asks for it. */
    synchronized CompletableFuture<Pointer> carrier(long id) {
        if (carrier == null || carrier.id() != id) {
            carrier = offer(id);
        }
        return carrier.loaded();
    }

    private Carrier offer(long id) {
        try {
            if (master == null || !claimed) {
                throw new WeirFailure("Weir's master is not running: try again once the job runs");
            }
            FlinkCheckpoints.Request r = new FlinkCheckpoints(vertices.get(MASTER)).describe(id);
            master.send(Frame.of(Frame.CARRIER, id, r.purpose().ordinal(), r.nativeFormat(), r.path()));
            return new Carrier(id, new Pointer(jobId(), recorded, r.path()), new CompletableFuture<>());
        } catch (WeirFailure | ReflectiveOperationException e) {
            return new Carrier(id, null, CompletableFuture.failedFuture(e));
        }
    }

    synchronized void aborted(long id) {
        refuse(id, "Flink has aborted the checkpoint"); // Flink begins no other one until then.
        if (master != null) {
            master.send(Frame.of(Frame.ABORTED, id));
        } else if (id == stop) {
            toMasterVertex(Frame.of(Frame.FINISHED, 0)); // Weir has stopped although Flink's stop has failed.
        }
    }

    @Override
    public synchronized void received(MasterProcess from, Frame frame) throws Exception {
        if (from != master) {
            return;
        }
        Frame.Fields f = frame.fields();
        switch (frame.type()) {
            case Frame.CONTROL -> send(new Address(f.number(), f.number()), frame);
            case Frame.RELEASE, Frame.METRICS -> toMasterVertex(frame);
            case Frame.RECORDED -> {
                recorded = f.number();
                claimed = true;
            }
            case Frame.WANT -> trigger(from);
            case Frame.LOADED -> load(f.number());
            case Frame.REFUSED -> refuse(f.number(), f.text());
            case Frame.FINISHED -> finish(f.number());
            case Frame.FAILED -> failed(from, WeirFailure.of(frame));
            default -> throw new WeirFailure("the master has sent an unexpected " + frame);
        }
    }

    @Override
    public synchronized void failed(MasterProcess from, Throwable cause) {
        if (from == master) {
            vertices.get(MASTER).failJob(cause);
            endAttempt();
        }
    }

    private void toMasterVertex(Frame frame) {
        send(new Address(MASTER, 0), frame);
    }

    private void send(Address to, Frame frame) {
        CompletableFuture<?> delivery = gateways.get(to).sendEvent(frame);
        deliveries.add(delivery);
        delivery.whenComplete((result, failure) -> deliveries.remove(delivery));
    }

    private void trigger(MasterProcess asking) {
        new FlinkCheckpoints(vertices.get(MASTER))
                .trigger()
                .exceptionally(
                        failure -> {
                            String reason = ExceptionUtils.stripCompletionException(failure).toString();
                            asking.send(Frame.of(Frame.UNAVAILABLE, reason));
                            return null;
                        });
    }

    /** Lets a carrier leave, and reports whether it was still waiting. */
    private boolean load(long id) {
        return carrier != null && carrier.id() == id && carrier.loaded().complete(carrier.pointer());
    }

    private void refuse(long id, String reason) {
        if (carrier != null && carrier.id() == id) {
            carrier.loaded().completeExceptionally(new WeirFailure(reason));
        }
    }

    private void finish(long stopCarrier) {
        if (stopCarrier != 0) {
            toMasterVertex(Frame.of(Frame.RELEASE, stopCarrier, ""));
        }
        if (load(stopCarrier)) {
            stop = stopCarrier;
        } else {
            toMasterVertex(Frame.of(Frame.FINISHED, 0));
        }
        closeMaster();
    }
}
