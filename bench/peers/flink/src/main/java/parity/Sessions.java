package parity;

import java.time.Duration;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.functions.windowing.ProcessWindowFunction;
import org.apache.flink.streaming.api.windowing.assigners.EventTimeSessionWindows;
import org.apache.flink.streaming.api.windowing.assigners.SessionWindowTimeGapExtractor;
import org.apache.flink.streaming.api.windowing.assigners.WindowAssigner;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/** Builds event-time sessions. If Gap is 0, the gap of a record is its value plus one. Times are in milliseconds. */
final class Sessions {
    static DataStream<String> apply(KeyedStream<Event, Integer> in, JsonNode spec) {
        long gap = spec.get("Gap").asLong();
        WindowAssigner<? super Event, TimeWindow> sessions = gap > 0
                ? EventTimeSessionWindows.withGap(Duration.ofMillis(gap))
                : EventTimeSessionWindows.withDynamicGap((SessionWindowTimeGapExtractor<Event>) e -> e.value + 1);
        return in.window(sessions)
                .allowedLateness(Duration.ofMillis(spec.get("Lateness").asLong()))
                .sideOutputLateData(Driver.LATE)
                .process(new Describe(), Types.STRING);
    }

    /** Describes a session by its key, its bounds, and the sum of 2 to the power of each record's id. */
    private static final class Describe extends ProcessWindowFunction<Event, String, Integer, TimeWindow> {
        @Override
        public void process(Integer key, Context context, Iterable<Event> events, Collector<String> out) {
            long ids = 0;
            for (Event e : events) {
                ids += 1L << e.id;
            }
            out.collect(key + " " + context.window().getStart() + " " + context.window().getEnd() + " " + Long.toHexString(ids));
        }
    }
}
