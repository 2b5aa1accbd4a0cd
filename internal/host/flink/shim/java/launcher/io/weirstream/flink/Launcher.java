package io.weirstream.flink;

/**
 * The main class of the jar. It is compiled for Java 8, so that it can explain why an old JVM cannot
 * load the other classes.
 */
public final class Launcher {
    private Launcher() {}

    /** Checks the version of Java, and submits the job. */
    public static void main(String[] args) throws Exception {
        String version = System.getProperty("java.specification.version");
        if (Double.parseDouble(version) < 17) {
            throw new UnsupportedOperationException(
                    "Weir needs Java 17 or newer, but Flink runs on Java "
                            + version
                            + ": run the JobManagers and TaskManagers on Java 17, for example with the image flink:1.20-java17");
        }
        Main.main(args);
    }
}
