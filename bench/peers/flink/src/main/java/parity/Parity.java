package parity;

import java.io.BufferedWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;

/**
 * Runs the cases of bench/peers/parity through Flink's operators. The arguments are a file with one case per line, and the
 * file that receives one result per line. Both hold JSON.
 */
public final class Parity {
    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        try (BufferedWriter out = Files.newBufferedWriter(Path.of(args[1]))) {
            for (String line : Files.readAllLines(Path.of(args[0]))) {
                JsonNode c = json.readTree(line);
                Object result;
                try {
                    result = Map.of("Outputs", run(c));
                } catch (Exception e) {
                    Throwable cause = e;
                    while (cause.getCause() != null) {
                        cause = cause.getCause();
                    }
                    result = Map.of("Error", cause + " at " + cause.getStackTrace()[0]);
                }
                out.write(json.writeValueAsString(result));
                out.newLine();
            }
        }
    }

    private static List<Driver.Output> run(JsonNode c) throws Exception {
        Driver driver = new Driver(c);
        JsonNode spec = c.get("Spec");
        return switch (c.get("Operator").asText()) {
            case "pattern" -> driver.run(Patterns.apply(driver.input(), spec));
            case "sessions" -> driver.run(Sessions.apply(driver.input(), spec));
            case "interval join" -> driver.run(IntervalJoins.apply(driver.input(), driver.input(), spec));
            default -> throw new IllegalArgumentException("unknown operator " + c.get("Operator"));
        };
    }
}
