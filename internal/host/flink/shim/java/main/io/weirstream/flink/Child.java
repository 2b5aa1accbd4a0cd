package io.weirstream.flink;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.flink.util.FileUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A process of the job's binary, with its private directory. It is safe for concurrent use. */
final class Child implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger("weir");
    /** A child ends by itself within 10 s after its standard input has closed. */
    private static final long EXIT_SECONDS = 12;

    private static final long LISTEN_SECONDS = 120;
    /** A Go panic names its cause first, so the beginning of the output that is no log is kept. */
    private static final int KEPT_LINES = 30;
    /** Linux limits the path of a socket. */
    private static final int MAX_SOCKET_PATH = 100;

    private final String role;
    private final Path directory;
    private final Process process;
    private final CompletableFuture<Void> logged = new CompletableFuture<>();
    private final Deque<String> lastLines = new ArrayDeque<>();

    /**
     * Starts a child.
     *
     * @param role master or worker
     * @param memory its budget in bytes, or 0
     */
    Child(JobPlan plan, String role, long memory) throws IOException {
        this.role = role;
        directory = createDirectory(plan);
        try {
            process = start(plan, memory);
        } catch (IOException | RuntimeException e) {
            FileUtils.deleteDirectoryQuietly(directory.toFile());
            throw e;
        }
        LOG.info("Started the {} of job {} as process {}", role, plan.name(), process.pid());
        Thread logger = new Thread(this::log, "Weir " + role + " log");
        logger.setDaemon(true);
        logger.start();
    }

    private Process start(JobPlan plan, long memory) throws IOException {
        if (socket().toString().length() > MAX_SOCKET_PATH) {
            throw WeirFailure.fatal(
                    "the path " + socket() + " is too long for a socket: choose a shorter --child-dir");
        }
        ProcessBuilder command = command(plan, role, directory, List.of(Long.toString(memory)));
        return launch(command.redirectOutput(ProcessBuilder.Redirect.INHERIT));
    }

    /** Creates the private directory of a process. */
    static Path createDirectory(JobPlan plan) throws IOException {
        return Files.createTempDirectory(Files.createDirectories(Path.of(plan.directory())), "weir-");
    }

    /** Fills the private directory of a process, and returns the command that starts the process. */
    static ProcessBuilder command(JobPlan plan, String role, Path directory, List<String> arguments) throws IOException {
        Files.write(directory.resolve("job.json"), plan.job());
        List<String> command = new ArrayList<>(List.of(Binary.provide(plan, directory).toString()));
        command.addAll(plan.arguments());
        command.addAll(List.of("flink", "child", role, directory.toString()));
        command.addAll(arguments);
        return new ProcessBuilder(command);
    }

    /** Starts a command. The failure is fatal if the binary can never run. */
    static Process launch(ProcessBuilder command) throws IOException {
        try {
            return command.start();
        } catch (IOException e) {
            String reason = String.valueOf(e.getMessage());
            // ENOENT, ENOEXEC and EACCES are permanent. A lack of memory, for example, is not.
            if (!reason.matches("(?s).*error[=:] ?(2|8|13)\\b.*")) {
                throw e;
            }
            throw WeirFailure.fatal(
                    "the binary of the job cannot run on this machine ("
                            + reason
                            + "): build it with CGO_ENABLED=0; if the directory is mounted noexec, use --child-dir or --installed-binary");
        }
    }

    private Path socket() {
        return directory.resolve("socket");
    }

    /** Waits until the child listens, and opens a connection. */
    Connection connect() throws IOException, WeirFailure {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(LISTEN_SECONDS);
        while (true) {
            try {
                return new Connection(SocketChannel.open(UnixDomainSocketAddress.of(socket())));
            } catch (IOException e) {
                if (exitsWithin(10) || System.nanoTime() - deadline > 0) {
                    throw explain(e);
                }
            }
        }
    }

    private boolean exitsWithin(long millis) throws InterruptedIOException {
        try {
            return process.waitFor(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while the " + role + " was starting");
        }
    }

    /** Describes why the connection to the child has failed. It waits briefly for the child's end. */
    WeirFailure explain(Exception cause) {
        String name = "Weir's " + role + " (process " + process.pid() + ")";
        if (!waitForExit(2)) {
            return new WeirFailure("the connection to " + name + " has failed: " + cause);
        }
        int code = process.exitValue();
        String hint = code == 128 + 9 ? " (SIGKILL; check whether the machine ran out of memory)" : "";
        synchronized (lastLines) {
            String output = lastLines.isEmpty() ? "" : ":\n" + String.join("\n", lastLines);
            return new WeirFailure(name + " has exited with code " + code + hint + output);
        }
    }

    /** Waits for the end of the process and of its log. Flink interrupts a task that it cancels. */
    private boolean waitForExit(long seconds) {
        process.onExit().copy().completeOnTimeout(process, seconds, TimeUnit.SECONDS).join();
        if (process.isAlive()) {
            return false;
        }
        logged.copy().completeOnTimeout(null, 1, TimeUnit.SECONDS).join();
        return true;
    }

    private void log() {
        try (BufferedReader lines = process.errorReader(StandardCharsets.UTF_8)) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                log(line);
            }
        } catch (IOException e) {
            LOG.debug("The log of the {} has ended", role, e);
        } finally {
            logged.complete(null);
        }
    }

    private void log(String line) {
        String[] words = line.split(" ", 2);
        String rest = words[words.length - 1];
        boolean entry = true;
        switch (words[0]) {
            case "DEBUG", "INFO" -> LOG.info("{}", rest); // The child has applied its own level.
            case "WARN" -> LOG.warn("{}", rest);
            case "ERROR" -> LOG.error("{}", rest);
            default -> {
                LOG.warn("{}", line);
                entry = false;
            }
        }
        synchronized (lastLines) {
            if (entry || line.startsWith("panic: ") || line.startsWith("fatal error: ")) {
                lastLines.clear();
            }
            if ((!entry || words[0].equals("ERROR")) && lastLines.size() < KEPT_LINES) {
                lastLines.add(line);
            }
        }
    }

    /** Asks the child to end, and does not wait. */
    void stop() {
        try {
            process.getOutputStream().close();
        } catch (IOException e) {
            LOG.debug("The {} has already closed its input", role, e);
        }
    }

    /** Ends the child, waits for it, and removes its directory. */
    @Override
    public void close() {
        stop();
        if (!waitForExit(EXIT_SECONDS)) {
            LOG.warn("Killing the {} (process {}), which has not ended", role, process.pid());
            process.destroyForcibly();
        }
        FileUtils.deleteDirectoryQuietly(directory.toFile());
    }
}
