package io.weirstream.flink;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.Partitioner;
import org.apache.flink.api.common.typeinfo.PrimitiveArrayTypeInfo;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.dag.Transformation;
import org.apache.flink.api.java.functions.KeySelector;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.PipelineOptions;
import org.apache.flink.runtime.jobgraph.JobVertexID;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.SingleOutputStreamOperator;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.graph.StreamGraphHasherV2;
import org.apache.flink.util.OutputTag;
import org.slf4j.LoggerFactory;

/** Builds the Flink job from the plan in the jar. */
public final class Main {
    static final TypeInformation<byte[]> ELEMENTS =
            PrimitiveArrayTypeInfo.BYTE_PRIMITIVE_ARRAY_TYPE_INFO;

    private Main() {}

    /** Submits the job. The arguments are flags of the job, and override the flags in the jar. */
    public static void main(String[] args) throws Exception {
        Compatibility.check();
        JobPlan plan = Planner.plan(JobPlan.load(), List.of(args));
        StreamExecutionEnvironment env =
                StreamExecutionEnvironment.getExecutionEnvironment(settings(plan));
        addStages(plan, addMaster(plan, env));
        applyOverrides(env);
        env.execute(plan.name());
    }

    /** Returns the settings of the job. They override those of the cluster. */
    private static Configuration settings(JobPlan plan) {
        Configuration c = Configuration.fromMap(plan.flinkSettings());
        c.setString("pipeline.name", plan.name());
        c.setString("execution.runtime-mode", "STREAMING");
        c.setString("pipeline.object-reuse", "true");
        c.setString("pipeline.operator-chaining.enabled", "true");
        // Flusher replaces the thread that Flink would start for each output.
        c.setString("execution.buffer-timeout.enabled", "false");
        // Weir asks for each checkpoint, but without an interval Flink would not align barriers.
        c.setString("execution.checkpointing.interval", "3650d");
        // Flink 2.3 begins its first periodic checkpoint after this pause. It delays no other kind.
        c.setString("execution.checkpointing.min-pause", "365d");
        c.setString("execution.checkpointing.mode", "EXACTLY_ONCE");
        c.setString("execution.checkpointing.unaligned.enabled", "false");
        c.setString("execution.checkpointing.checkpoints-after-tasks-finish", "false");
        // Weir limits its checkpoints and counts their failures. A savepoint waits for later ones.
        c.setString("execution.checkpointing.max-concurrent-checkpoints", "1000");
        c.setString(
                "execution.checkpointing.tolerable-failed-checkpoints",
                Integer.toString(Integer.MAX_VALUE));
        // Flink holds only the pointer of the master vertex. Weir checks the state of the stages.
        c.setString("execution.state-recovery.ignore-unclaimed-state", "true");
        c.setString("state.backend.type", "hashmap");
        c.setString("state.changelog.enabled", "false");
        return c;
    }

    private static DataStream<byte[]> addMaster(JobPlan plan, StreamExecutionEnvironment env) {
        return env.fromSource(new IdleSource(), WatermarkStrategy.noWatermarks(), "Weir", ELEMENTS)
                .uid("weir-idle")
                .setParallelism(1)
                .setMaxParallelism(1)
                .transform("master", ELEMENTS, new OperatorFactory(plan, Relay.MASTER))
                .uid("weir-master")
                .setParallelism(1)
                .setMaxParallelism(1)
                .setDescription("Weir's coordinator, enumerators and committers; sends no records");
    }

    private static void addStages(JobPlan plan, DataStream<byte[]> master) {
        List<JobPlan.Edge> edges = plan.edges();
        List<SingleOutputStreamOperator<byte[]>> added = new ArrayList<>();
        for (JobPlan.Stage stage : plan.stages()) {
            DataStream<byte[]> input = null;
            for (int i = 0; i < edges.size(); i++) {
                if (edges.get(i).to() == added.size()) {
                    DataStream<byte[]> edge =
                            added.get(edges.get(i).from())
                                    .getSideOutput(tag(i))
                                    .partitionCustom(new ToTarget(), new ToTarget());
                    input = input == null ? edge : input.union(edge);
                }
            }
            SingleOutputStreamOperator<byte[]> operator =
                    (input == null ? master.broadcast() : input)
                            .transform(stage.name(), ELEMENTS, new OperatorFactory(plan, added.size()))
                            // Flink refuses a savepoint in which a uid has another max parallelism.
                            .uid("weir-stage-" + stage.id() + "-" + stage.maxParallelism())
                            .setDescription(stage.description());
            if (stage.parallelism() > 0) {
                operator.setParallelism(stage.parallelism());
            }
            if (stage.maxParallelism() > 0) {
                operator.setMaxParallelism(stage.maxParallelism());
            }
            added.add(operator);
        }
    }

    /** Applies the parallelisms that the autoscaler has chosen. Flink 2.3 itself ignores that option. */
    private static void applyOverrides(StreamExecutionEnvironment env) throws WeirFailure {
        Map<String, String> overrides = new TreeMap<>(env.getConfiguration().get(PipelineOptions.PARALLELISM_OVERRIDES));
        if (overrides.isEmpty()) {
            return;
        }
        Map<Integer, byte[]> ids =
                new StreamGraphHasherV2().traverseStreamGraphAndGenerateHashes(env.getStreamGraph(false));
        for (Transformation<?> stage : env.getTransformations()) {
            byte[] id = ids.get(stage.getId());
            String value = id == null ? null : overrides.get(new JobVertexID(id).toHexString());
            if (value == null) {
                continue;
            }
            int limit = stage.getMaxParallelism() > 0 ? stage.getMaxParallelism() : Transformation.UPPER_BOUND_MAX_PARALLELISM;
            if (!value.matches("[1-9][0-9]{0,4}") || Integer.parseInt(value) > limit) {
                throw new WeirFailure(
                        "%s gives the vertex \"%s\" the parallelism %s: use a number from 1 to %d"
                                .formatted(PipelineOptions.PARALLELISM_OVERRIDES.key(), stage.getName(), value, limit));
            }
            stage.setParallelism(Integer.parseInt(value));
        }
        ids.values().forEach(id -> overrides.remove(new JobVertexID(id).toHexString()));
        if (!overrides.isEmpty()) {
            LoggerFactory.getLogger("weir")
                    .warn(
                            "Ignoring {} in {}, because the job has no such vertices: use the current ids or, if the stages"
                                    + " have begun to share vertices, give the job -Dpipeline.share-vertices=never",
                            overrides,
                            PipelineOptions.PARALLELISM_OVERRIDES.key());
        }
    }

    /** Returns the side output that carries an edge. */
    static OutputTag<byte[]> tag(int edge) {
        return new OutputTag<>("edge-" + edge, ELEMENTS);
    }

    /** Sends an element to the subtask that Weir has chosen. */
    private static final class ToTarget
            implements KeySelector<byte[], Integer>, Partitioner<Integer> {
        private static final long serialVersionUID = 1;

        @Override
        public Integer getKey(byte[] element) {
            return Frame.target(element);
        }

        @Override
        public int partition(Integer target, int subtasks) {
            return target;
        }
    }
}
