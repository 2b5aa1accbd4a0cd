package io.weirstream.flink;

import java.nio.charset.StandardCharsets;

/**
 * All that a checkpoint or savepoint of Flink stores; see docs/internals/format/flink.md.
 *
 * @param job the id of the Flink job that wrote it
 * @param attempt the number of Weir's attempt
 * @param savepoint the path of Weir's savepoint, or "" for a checkpoint
 */
record Pointer(String job, long attempt, String savepoint) {
    private static final String HEADER = "weir-pointer 1";

    byte[] encode() {
        return String.join("\n", HEADER, job, Long.toString(attempt), savepoint)
                .getBytes(StandardCharsets.UTF_8);
    }

    /** Decodes the state of the master vertex, which is null in a savepoint of another kind of job. */
    static Pointer decode(byte[] state) {
        if (state == null) {
            throw WeirFailure.fatal(
                    "Flink's savepoint was not written by a Weir job: start without it, or pass a savepoint of Weir with -s");
        }
        String[] lines = new String(state, StandardCharsets.UTF_8).split("\n", 4);
        if (lines.length != 4 || !lines[0].equals(HEADER) || !lines[2].matches("\\d{1,18}")) {
            throw WeirFailure.fatal(
                    "Flink's savepoint is corrupt, or a newer version of Weir wrote it: pass Weir's own savepoint with -s");
        }
        return new Pointer(lines[1], Long.parseLong(lines[2]), lines[3]);
    }
}
