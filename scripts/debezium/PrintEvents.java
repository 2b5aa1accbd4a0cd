import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Properties;

/** Runs a connector in Debezium's embedded engine and prints its records; see debezium.sh. */
public final class PrintEvents {
  public static void main(String[] args) throws Exception {
    Properties settings = new Properties();
    settings.setProperty("name", "events");
    settings.setProperty("offset.storage", "org.apache.kafka.connect.storage.MemoryOffsetBackingStore");
    try (Reader file = Files.newBufferedReader(Path.of(args[0]))) {
      settings.load(file);
    }
    PrintStream out = new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8);
    DebeziumEngine<ChangeEvent<String, String>> engine = DebeziumEngine.create(Json.class)
        .using(settings)
        .notifying(e -> out.println(e.destination() + "\t" + Objects.toString(e.key(), "") + "\t" + Objects.toString(e.value(), "")))
        .using((success, message, error) -> {
          System.err.println(message);
          if (error != null) {
            error.printStackTrace();
          }
          Runtime.getRuntime().halt(success ? 0 : 1);
        })
        .build();
    new Thread(engine).start();
    System.in.readAllBytes();
    Runtime.getRuntime().halt(0); // The offsets are in memory, so there is nothing to save.
  }
}
