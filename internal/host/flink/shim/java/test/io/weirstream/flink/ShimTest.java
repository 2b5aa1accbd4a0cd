package io.weirstream.flink;

import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.util.ExceptionUtils;
import org.apache.flink.util.FileUtils;

/** Tests the parts of the shim that need no cluster. Its argument is the folder testdata. */
final class ShimTest {
    private final Path testdata;

    private ShimTest(Path testdata) {
        this.testdata = testdata;
    }

    public static void main(String[] args) throws Throwable {
        int passed = 0;
        for (Method test : ShimTest.class.getDeclaredMethods()) {
            if (test.getName().startsWith("test")) {
                try {
                    test.invoke(new ShimTest(Path.of(args[0])));
                } catch (InvocationTargetException e) {
                    throw e.getCause();
                }
                passed++;
            }
        }
        System.out.println("shim: " + passed + " tests passed");
    }

    /** The Go package frame writes the same file. */
    void testFramesMatchGo() throws Exception {
        byte[] golden = Files.readAllBytes(testdata.resolve("frames"));
        Connection in = new Connection(new Trickle(golden));
        Frame carrier = in.read();
        Frame.Fields f = carrier.fields();
        equal(Frame.CARRIER, carrier.type());
        equal(List.of(1L << 40, 3L, 1L, "/größe"), List.of(f.number(), f.number(), f.number(), f.text()));
        byte[] element = in.read().body();
        equal(List.of(1, 300, 4), List.of(Frame.edge(element), Frame.target(element), Frame.records(element)));
        equal(Frame.FINISHED, in.read().type());
        fails(EOFException.class, "closed", in::read);

        Trickle written = new Trickle(new byte[0]);
        Connection out = new Connection(written);
        out.write(Frame.of(Frame.CARRIER, 1L << 40, FlinkCheckpoints.Purpose.DRAIN.ordinal(), true, "/größe"));
        out.write(new Frame(Frame.ELEMENT, element));
        out.write(Frame.of(Frame.FINISHED));
        equal(golden, written.bytes());
    }

    void testSilenceLastsAtLeastTheCheckpointTimeout() throws Exception {
        for (Map.Entry<Integer, Integer> limit : Map.of(1_000, 30, 60_500, 61, 600_000, 600).entrySet()) {
            Silence silence = new Silence(Duration.ofMillis(limit.getKey()));
            for (int frames = 0; frames < 3; frames++) {
                silence.heard();
                for (int i = 0; i < limit.getValue(); i++) {
                    silence.tick();
                }
            }
            fails(
                    WeirFailure.class,
                    "nothing for " + limit.getValue() + " s",
                    () -> {
                        silence.tick();
                        return null;
                    });
        }
    }

    void testFrameLargerThanTheBuffers() throws Exception {
        byte[] body = new byte[600_001];
        new Random(1).nextBytes(body);
        Trickle written = new Trickle(new byte[0]);
        new Connection(written).write(new Frame(Frame.CONTROL, body));
        equal(body, new Connection(new Trickle(written.bytes())).read().body());
    }

    void testWindowNeverStarvesTheSender() {
        for (long pause : new long[] {1_000, 1_000_000_000}) {
            Window window = new Window(0);
            Random random = new Random(1);
            long balance = Window.INITIAL_CREDIT;
            for (int i = 1; i <= 1000; i++) {
                int bytes = 1 + random.nextInt(30_000);
                balance += window.consumed(bytes, i * pause) - bytes;
                equal(true, balance > 0);
            }
            equal(pause == 1_000, balance > Window.INITIAL_CREDIT);
        }
    }

    void testFlusherFlushesOncePerTimeout() {
        StringBuilder calls = new StringBuilder();
        Flusher flusher = new Flusher(10, 0, () -> calls.append("flush "), nanos -> calls.append(nanos + " "));
        flusher.emitted(0);
        flusher.emitted(3);
        flusher.emitted(4);
        flusher.flush(10);
        flusher.emitted(25);
        equal("flush 7 flush flush ", calls.toString());
    }

    void testPointerVersion1() throws Exception {
        byte[] golden = Files.readAllBytes(testdata.resolve("pointer1"));
        Pointer pointer =
                new Pointer(
                        "0123456789abcdef0123456789abcdef",
                        7,
                        "s3://bucket/savepoints/savepoint-012345-6789abcdef01-weir");
        equal(pointer, Pointer.decode(golden));
        equal(golden, pointer.encode());
        equal(new Pointer("a", 1, ""), Pointer.decode(new Pointer("a", 1, "").encode()));
        fails(SuppressRestartsException.class, "not written by a Weir job", () -> Pointer.decode(null));
        fails(SuppressRestartsException.class, "newer version", () -> Pointer.decode("weir-pointer 2\na\n1\nb".getBytes(StandardCharsets.UTF_8)));
        for (int n = 0; n < "weir-pointer 1\n".length() + 32; n++) {
            byte[] cut = Arrays.copyOf(golden, n);
            fails(SuppressRestartsException.class, "corrupt", () -> Pointer.decode(cut));
        }
    }

    void testSavepointIsBesideFlinks() {
        Map.of(
                        "file:/a b/savepoint-1", "/a b/savepoint-1-weir",
                        "s3a://bucket/a b/savepoint-1", "s3://bucket/a%20b/savepoint-1-weir",
                        "gs://bucket/savepoint-1", "gs://bucket/savepoint-1-weir",
                        "hdfs:///weir/savepoint-1", "hdfs:///weir/savepoint-1-weir")
                .forEach((flink, weir) -> equal(weir, FlinkCheckpoints.beside(new org.apache.flink.core.fs.Path(flink))));
    }

    void testPlan() throws Exception {
        JobPlan plan =
                read(
                        """
                        protocol=2
                        args=1
                        arg.0=größe
                        stages=1
                        stage.0.id=a
                        stage.0.name=a -> b
                        stage.0.description=two\\nlines
                        stage.0.parallelism=2
                        stage.0.max-parallelism=0
                        edges=1
                        edge.0.from=3
                        edge.0.to=4
                        flink.restart-strategy.type=none
                        """);
        equal(List.of("größe"), plan.arguments());
        equal(List.of(new JobPlan.Stage("a", "a -> b", "two\nlines", 2, 0)), plan.stages());
        equal(List.of(new JobPlan.Edge(3, 4)), plan.edges());
        equal(Map.of("restart-strategy.type", "none"), plan.flinkSettings());
        fails(IOException.class, "another version", () -> read("protocol=0"));
    }

    void testChildThatDiesIsExplainedAndRemoved() throws Exception {
        Path directory = Files.createTempDirectory("shim");
        try {
            JobPlan plan = script(directory, "rwx------", "echo 'INFO fine' >&2; echo \"panic: $3\" >&2; exit 2");
            try (Child child = new Child(plan, "worker", 0)) {
                fails(WeirFailure.class, "has exited with code 2:\npanic: worker", child::connect);
            }
            try (Stream<Path> left = Files.list(directory)) {
                equal(List.of(directory.resolve("job")), left.toList());
            }
        } finally {
            FileUtils.deleteDirectory(directory.toFile());
        }
    }

    void testBinaryThatCannotRunIsFatal() throws Exception {
        Path directory = Files.createTempDirectory("shim");
        try {
            JobPlan plan = script(directory, "rw-------", "");
            fails(SuppressRestartsException.class, "noexec", () -> new Child(plan, "worker", 0));
            plan.properties().remove("binary");
            fails(SuppressRestartsException.class, "add it with --binary", () -> new Child(plan, "worker", 0));
        } finally {
            FileUtils.deleteDirectory(directory.toFile());
        }
    }

    /** Returns a plan whose binary is a shell script. */
    void testCompatibility() throws Exception {
        Compatibility.check();
        for (String version : List.of("1.20.0", "2.0.2", "2.3-SNAPSHOT")) {
            equal(true, Compatibility.check(version, List.of()));
        }
        for (String version : List.of("2.4.0", "2.30.0", "3.0.0", "<unknown>")) {
            equal(false, Compatibility.check(version, List.of()));
        }
        fails(WeirFailure.class, "needs Flink 1.20", () -> Compatibility.check("1.9.3", List.of()));
        for (String member : List.of("Gone.a:I", "JobID.gone:I", "JobID.toHexString:()I", "JobID.generate:()I", "JobID.<init>:(Z)V", "JobID.a:LGone;")) {
            fails(WeirFailure.class, member, () -> Compatibility.check("2.4.0", List.of("org/apache/flink/api/common/" + member)));
        }
    }

    void testPlanner() throws Exception {
        Path directory = Files.createTempDirectory("shim");
        try {
            JobPlan packed =
                    script(directory, "rwx------", "[ $5 = -p ] || { echo unknown flag $5 >&2; exit 2; }; cd $4; printf $6 > job.json; "
                            + "printf 'name=new\\nprotocol=" + Frame.VERSION + "' > plan.properties");
            equal(packed, Planner.plan(packed, List.of()));
            JobPlan plan = Planner.plan(packed, List.of("-p", "7"));
            equal(List.of("new", packed.installedBinary(), packed.directory()), List.of(plan.name(), plan.installedBinary(), plan.directory()));
            equal(new byte[] {'7'}, plan.job());
            fails(WeirFailure.class, "unknown flag -x", () -> Planner.plan(packed, List.of("-x")));
        } finally {
            FileUtils.deleteDirectory(directory.toFile());
        }
    }

    private static JobPlan script(Path directory, String permissions, String text) throws IOException {
        Path binary = Files.writeString(directory.resolve("job"), "#!/bin/sh\n" + text);
        Files.setPosixFilePermissions(binary, PosixFilePermissions.fromString(permissions));
        Properties properties = new Properties();
        properties.putAll(Map.of("name", "job", "args", "0", "binary", "" + binary, "directory", "" + directory));
        return new JobPlan(properties);
    }

    private static JobPlan read(String text) throws IOException {
        return JobPlan.read(new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8)));
    }

    private static void equal(Object want, Object got) {
        if (!Objects.deepEquals(want, got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }

    private static void fails(Class<?> type, String message, Callable<?> call) {
        try {
            call.call();
        } catch (Exception e) {
            if (type.isInstance(e) && ExceptionUtils.findThrowableWithMessage(e, message).isPresent()) {
                return;
            }
            throw new AssertionError("want " + type.getSimpleName() + " with: " + message, e);
        }
        throw new AssertionError("no failure, want: " + message);
    }

    /** A channel that moves at most three bytes per call. */
    private static final class Trickle implements ByteChannel {
        private final ByteBuffer in;
        private final ByteBuffer out = ByteBuffer.allocate(1 << 20);

        Trickle(byte[] input) {
            in = ByteBuffer.wrap(input);
        }

        byte[] bytes() {
            return Arrays.copyOf(out.array(), out.position());
        }

        @Override
        public int read(ByteBuffer to) {
            return in.hasRemaining() ? move(in, to) : -1;
        }

        @Override
        public int write(ByteBuffer from) {
            return move(from, out);
        }

        private static int move(ByteBuffer from, ByteBuffer to) {
            int n = 0;
            for (; n < 3 && from.hasRemaining() && to.hasRemaining(); n++) {
                to.put(from.get());
            }
            return n;
        }

        @Override
        public boolean isOpen() {
            return true;
        }

        @Override
        public void close() {}
    }
}
