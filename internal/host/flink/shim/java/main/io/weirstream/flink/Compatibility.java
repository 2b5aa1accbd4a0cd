package io.weirstream.flink;

import java.io.IOException;
import java.io.InputStream;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.runtime.util.EnvironmentInformation;
import org.slf4j.LoggerFactory;

/**
 * Checks that this version of Flink has every field and method that the shim uses. Many of them are
 * internal, and the JVM would notice a missing member only at its first use, such as a savepoint.
 */
final class Compatibility {
    /** The Go package flink has the same range, in version.go. */
    private static final String TESTED = "1.20 and 2.0 to 2.3";

    private static final int OLDEST = release("1.20");
    private static final int NEWEST = release("2.3");

    private Compatibility() {}

    /** Checks the Flink on the class path. */
    public static void main(String[] args) throws IOException, WeirFailure {
        check();
    }

    /** Fails unless the shim can run, and logs a warning if the version is not tested. */
    static void check() throws IOException, WeirFailure {
        String version = EnvironmentInformation.getVersion();
        try (InputStream in = JobPlan.resource("members.txt")) {
            if (!check(version, new String(in.readAllBytes(), StandardCharsets.UTF_8).lines().toList())) {
                LoggerFactory.getLogger("weir")
                        .warn("Flink {} has the internals that Weir needs, but Weir is tested only on Flink {}", version, TESTED);
            }
        }
    }

    /**
     * Fails if the version is too old or lacks a member, and reports whether the version is tested.
     *
     * @param members each as CLASS.NAME:DESCRIPTOR, in the notation of class files
     */
    static boolean check(String version, List<String> members) throws WeirFailure {
        int release = release(version);
        if (release < OLDEST) {
            throw new WeirFailure("this is Flink " + version + ", but this version of Weir needs Flink 1.20 or newer");
        }
        List<String> missing = members.stream().filter(member -> !exists(member)).toList();
        if (!missing.isEmpty()) {
            throw new WeirFailure(
                    "Flink %s lacks internals that Weir needs: upgrade Weir, or use one of Flink %s. Missing: %s"
                            .formatted(version, TESTED, String.join(", ", missing)));
        }
        return release <= NEWEST;
    }

    /** Returns a number that orders minor releases. A version of unknown form counts as the newest. */
    private static int release(String version) {
        Matcher m = Pattern.compile("(\\d{1,3})\\.(\\d{1,3})").matcher(version);
        return m.lookingAt() ? 1000 * Integer.parseInt(m.group(1)) + Integer.parseInt(m.group(2)) : Integer.MAX_VALUE;
    }

    private static boolean exists(String member) {
        String[] parts = member.split("[.:]");
        String name = parts[1];
        boolean field = !parts[2].startsWith("(");
        ClassLoader loader = Compatibility.class.getClassLoader();
        try {
            Class<?> owner = Class.forName(parts[0].replace('/', '.'), false, loader);
            MethodType type = MethodType.fromMethodDescriptorString((field ? "()" : "") + parts[2], loader);
            if (field) {
                MethodHandles.lookup().findGetter(owner, name, type.returnType());
            } else if (name.equals("<init>")) {
                MethodHandles.lookup().findConstructor(owner, type);
            } else {
                MethodHandles.lookup().findVirtual(owner, name, type);
            }
            return true;
        } catch (IllegalAccessException e) {
            return true; // The member is static or not public.
        } catch (ReflectiveOperationException | TypeNotPresentException | LinkageError e) {
            return false;
        }
    }
}
