package io.weirstream.flink;

import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.apache.flink.util.TimeUtils;

/** The content of weir/plan.properties, which the Go side writes. */
record JobPlan(Properties properties) implements Serializable {
    /**
     * A vertex of the job. The worker may run several of Weir's stages in it.
     *
     * @param parallelism 0 for Flink's default parallelism
     * @param maxParallelism 0 if it is not set
     */
    record Stage(String id, String name, String description, int parallelism, int maxParallelism) {}

    /** An edge between two stages, which are given by their indexes. */
    record Edge(int from, int to) {}

    private static final String FLINK_PREFIX = "flink.";

    static JobPlan load() throws IOException {
        try (InputStream in = resource("plan.properties")) {
            return read(in);
        }
    }

    static JobPlan read(InputStream in) throws IOException {
        Properties properties = new Properties();
        properties.load(new InputStreamReader(in, StandardCharsets.UTF_8));
        JobPlan plan = new JobPlan(properties);
        if (plan.number("protocol") != Frame.VERSION) {
            throw new IOException(
                    "the plan is of another version of Weir: write the jar again with JOB flink jar");
        }
        return plan;
    }

    /** Opens a file in the folder weir of the job jar. */
    static InputStream resource(String name) throws IOException {
        InputStream in = JobPlan.class.getResourceAsStream("/weir/" + name);
        if (in == null) {
            throw new IOException(
                    "the jar has no weir/" + name + ": write it with JOB flink jar");
        }
        return in;
    }

    /** Returns a newer plan with its own job.json. The binary and its directory stay those of the jar. */
    JobPlan replacedBy(JobPlan newer, String job) {
        Properties merged = (Properties) newer.properties.clone();
        merged.setProperty("job", job);
        for (String key : List.of("binary", "directory")) {
            merged.setProperty(key, properties.getProperty(key, ""));
        }
        return new JobPlan(merged);
    }

    /** Returns the content of job.json. */
    byte[] job() throws IOException {
        if (properties.containsKey("job")) {
            return text("job").getBytes(StandardCharsets.UTF_8);
        }
        try (InputStream in = resource("job.json")) {
            return in.readAllBytes();
        }
    }

    String name() {
        return text("name");
    }

    String fingerprint() {
        return text("fingerprint");
    }

    /** Returns the arguments that precede the word flink on the command line of a child. */
    List<String> arguments() {
        return IntStream.range(0, number("args")).mapToObj(i -> text("arg." + i)).toList();
    }

    /** Returns the path of a binary that is installed on the cluster, or "". */
    String installedBinary() {
        return properties.getProperty("binary", "");
    }

    /** Returns the parent of the private directories of children. */
    String directory() {
        String directory = properties.getProperty("directory", "");
        return directory.isEmpty() ? System.getProperty("java.io.tmpdir") : directory;
    }

    List<Stage> stages() {
        return IntStream.range(0, number("stages")).mapToObj(this::stage).toList();
    }

    private Stage stage(int index) {
        String p = "stage." + index + ".";
        return new Stage(
                text(p + "id"),
                text(p + "name"),
                text(p + "description"),
                number(p + "parallelism"),
                number(p + "max-parallelism"));
    }

    List<Edge> edges() {
        return IntStream.range(0, number("edges"))
                .mapToObj(i -> new Edge(number("edge." + i + ".from"), number("edge." + i + ".to")))
                .toList();
    }

    /** Returns the Flink settings that follow from the options of the job. */
    Map<String, String> flinkSettings() {
        Map<String, String> settings = new TreeMap<>();
        for (String key : properties.stringPropertyNames()) {
            if (key.startsWith(FLINK_PREFIX)) {
                settings.put(key.substring(FLINK_PREFIX.length()), text(key));
            }
        }
        return settings;
    }

    /** Returns Weir's checkpoint timeout. The plan gives Flink three times as much. */
    Duration checkpointTimeout() {
        return TimeUtils.parseDuration(text(FLINK_PREFIX + "execution.checkpointing.timeout")).dividedBy(3);
    }

    long bufferTimeoutNanos() {
        return TimeUtils.parseDuration(text(FLINK_PREFIX + "execution.buffer-timeout.interval")).toNanos();
    }

    private String text(String key) {
        String value = properties.getProperty(key);
        if (value == null) {
            throw new IllegalArgumentException("weir/plan.properties has no key " + key);
        }
        return value;
    }

    private int number(String key) {
        return Integer.parseInt(text(key));
    }
}
