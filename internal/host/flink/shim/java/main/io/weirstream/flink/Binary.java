package io.weirstream.flink;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/** Provides the binary of the job to a child. */
final class Binary {
    /** The copy of the newest child of this job in this JVM. Later children link to it. */
    private static Path newest;

    private Binary() {}

    /** Returns the binary for the child that owns a directory. It ends with that directory. */
    static synchronized Path provide(JobPlan plan, Path directory) throws IOException {
        if (!plan.installedBinary().isEmpty()) {
            return Path.of(plan.installedBinary());
        }
        Path binary = directory.resolve("weir-job");
        if (!link(binary)) {
            try (InputStream in = open()) {
                Files.copy(in, binary);
            }
            Files.setPosixFilePermissions(binary, PosixFilePermissions.fromString("r-x------"));
        }
        newest = binary;
        return binary;
    }

    private static boolean link(Path binary) {
        try {
            return newest != null && Files.createLink(binary, newest) != null;
        } catch (IOException | UnsupportedOperationException e) {
            return false; // The other child has ended, or the file system has no hard links.
        }
    }

    private static InputStream open() {
        String arch = System.getProperty("os.arch").replace("aarch64", "arm64");
        InputStream in = Binary.class.getResourceAsStream("/weir/bin/" + arch);
        if (in == null || !System.getProperty("os.name").equals("Linux")) {
            throw WeirFailure.fatal(
                    "the job has no binary for %s on %s: build one with GOOS=linux GOARCH=%s and add it with --binary"
                            .formatted(System.getProperty("os.name"), arch, arch));
        }
        return in;
    }
}
