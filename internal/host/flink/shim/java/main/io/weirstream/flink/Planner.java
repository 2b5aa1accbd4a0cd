package io.weirstream.flink;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.flink.util.FileUtils;
import org.slf4j.LoggerFactory;

/** Lets the job's binary plan the job again, with the program arguments as further flags. */
final class Planner {
    private static final long PLAN_SECONDS = 120;

    private Planner() {}

    /** Returns the plan that results from the jar's plan and the arguments. */
    static JobPlan plan(JobPlan packed, List<String> arguments) throws IOException, InterruptedException, WeirFailure {
        if (arguments.isEmpty()) {
            return packed;
        }
        Path directory = Child.createDirectory(packed);
        try {
            Path log = directory.resolve("log");
            ProcessBuilder command = Child.command(packed, "plan", directory, arguments);
            int code = await(Child.launch(command.redirectErrorStream(true).redirectOutput(log.toFile())));
            String output = new String(Files.readAllBytes(log), StandardCharsets.UTF_8).strip();
            if (code != 0) {
                throw new WeirFailure("the job refuses its program arguments (exit code " + code + "):\n" + output);
            }
            output.lines().forEach(LoggerFactory.getLogger("weir")::warn);
            try (InputStream in = Files.newInputStream(directory.resolve("plan.properties"))) {
                return packed.replacedBy(JobPlan.read(in), Files.readString(directory.resolve("job.json")));
            }
        } finally {
            FileUtils.deleteDirectoryQuietly(directory.toFile());
        }
    }

    private static int await(Process process) throws InterruptedException, WeirFailure {
        try {
            if (!process.waitFor(PLAN_SECONDS, TimeUnit.SECONDS)) {
                throw new WeirFailure(
                        "the job was not planned within " + PLAN_SECONDS + " s: check whether its build function blocks");
            }
            return process.exitValue();
        } finally {
            process.destroyForcibly();
        }
    }
}
