package io.weirstream.flink;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.net.URI;
import java.util.concurrent.CompletableFuture;
import org.apache.flink.api.common.JobID;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.core.fs.Path;
import org.apache.flink.runtime.checkpoint.CheckpointCoordinator;
import org.apache.flink.runtime.checkpoint.CheckpointPlanCalculator;
import org.apache.flink.runtime.checkpoint.CheckpointProperties;
import org.apache.flink.runtime.checkpoint.PendingCheckpoint;
import org.apache.flink.runtime.checkpoint.SavepointType;
import org.apache.flink.runtime.operators.coordination.OperatorCoordinator;
import org.apache.flink.runtime.state.CheckpointStorageLocation;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageLocation;
import org.apache.flink.runtime.state.memory.PersistentMetadataCheckpointStorageLocation;

/** What the relay needs from the internals of Flink's checkpoint coordinator. */
record FlinkCheckpoints(OperatorCoordinator.Context context) {
    /** The constants are in the order of frame.Purpose in Go. */
    enum Purpose {
        CHECKPOINT,
        SAVEPOINT,
        STOP,
        DRAIN
    }

    /**
     * What a checkpoint of Flink is for.
     *
     * @param path where Weir's savepoint goes, or "" for a checkpoint
     */
    record Request(Purpose purpose, boolean nativeFormat, String path) {}

    /** Returns the id of the job. The context of Flink 1.20 does not offer it. */
    String jobId() {
        try {
            return ((JobID) jobField().get(context.getCheckpointCoordinator())).toHexString();
        } catch (ReflectiveOperationException e) {
            throw WeirFailure.fatal("the id of the job cannot be read on this version of Flink: " + e);
        }
    }

    private static Field jobField() throws NoSuchFieldException {
        Field job = CheckpointCoordinator.class.getDeclaredField("job");
        job.setAccessible(true);
        return job;
    }

    /** Begins a checkpoint. The future fails if the checkpoint does. */
    CompletableFuture<?> trigger() {
        CheckpointCoordinator coordinator = context.getCheckpointCoordinator();
        return checkTasks(coordinator).thenCompose(running -> coordinator.triggerCheckpoint(false));
    }

    /** Fails unless all tasks run. A trigger makes the same check, but counts a failed checkpoint. */
    private static CompletableFuture<?> checkTasks(CheckpointCoordinator coordinator) {
        try {
            Field calculator = CheckpointCoordinator.class.getDeclaredField("checkpointPlanCalculator");
            calculator.setAccessible(true);
            return ((CheckpointPlanCalculator) calculator.get(coordinator)).calculateCheckpointPlan();
        } catch (ReflectiveOperationException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Describes a checkpoint for which Flink is asking the operator coordinators. */
    Request describe(long id) throws ReflectiveOperationException, WeirFailure {
        PendingCheckpoint pending = context.getCheckpointCoordinator().getPendingCheckpoints().get(id);
        if (pending == null) {
            throw new WeirFailure("checkpoint " + id + " is no longer pending");
        }
        Method properties = PendingCheckpoint.class.getDeclaredMethod("getProps");
        properties.setAccessible(true);
        if (!(((CheckpointProperties) properties.invoke(pending)).getCheckpointType()
                instanceof SavepointType type)) {
            return new Request(Purpose.CHECKPOINT, false, "");
        }
        Purpose stop = type.shouldDrain() ? Purpose.DRAIN : Purpose.STOP;
        return new Request(
                type.isSynchronous() ? stop : Purpose.SAVEPOINT,
                type.getFormatType() == SavepointFormatType.NATIVE,
                beside(directory(pending.getCheckpointStorageLocation())));
    }

    /** Returns the directory of a savepoint. Its class depends on the cluster's checkpoint storage. */
    private static Path directory(CheckpointStorageLocation location)
            throws ReflectiveOperationException, WeirFailure {
        if (location instanceof FsCheckpointStorageLocation files) {
            return files.getCheckpointDirectory();
        }
        if (!(location instanceof PersistentMetadataCheckpointStorageLocation)) {
            throw new WeirFailure("the savepoint is not written to a file system: name a directory");
        }
        Field directory = PersistentMetadataCheckpointStorageLocation.class.getDeclaredField("checkpointDirectory");
        directory.setAccessible(true);
        return (Path) directory.get(location);
    }

    /**
     * Returns the place of Weir's savepoint in Weir's notation. It is not inside Flink's directory,
     * which Flink deletes if its savepoint fails after Weir's has been committed.
     */
    static String beside(Path directory) {
        URI uri = directory.toUri();
        String scheme = uri.getScheme();
        if (scheme == null || scheme.equals("file")) {
            return uri.getPath() + "-weir";
        }
        String authority = uri.getAuthority() == null ? "" : uri.getAuthority();
        return scheme.replaceFirst("^s3[ap]$", "s3") + "://" + authority + uri.getRawPath() + "-weir";
    }
}
