package parity;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.cep.CEP;
import org.apache.flink.cep.EventComparator;
import org.apache.flink.cep.PatternStream;
import org.apache.flink.cep.functions.PatternProcessFunction;
import org.apache.flink.cep.functions.TimedOutPartialMatchHandler;
import org.apache.flink.cep.nfa.aftermatch.AfterMatchSkipStrategy;
import org.apache.flink.cep.pattern.Pattern;
import org.apache.flink.cep.pattern.WithinType;
import org.apache.flink.cep.pattern.conditions.IterativeCondition;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.util.Collector;

/** Builds the CEP operator for a pattern of the Go package internal/testutil/patterntest, which documents the fields. */
final class Patterns {
    private static final int SUM_LIMIT = 12;

    static DataStream<String> apply(KeyedStream<Event, Integer> in, JsonNode spec) {
        AfterMatchSkipStrategy skip = skip(spec.get("Skip").asText(), spec.get("SkipTo").asText());
        Pattern<Event, Event> p = steps(spec.get("Steps"), skip, 0);
        if (spec.get("Within").asLong() > 0) {
            p.within(Duration.ofMillis(spec.get("Within").asLong()));
        }
        EventComparator<Event> byKind = (a, b) -> a.kind - b.kind;
        PatternStream<Event> matches =
                spec.get("BreakTies").asBoolean() ? CEP.pattern(in, p, byKind) : CEP.pattern(in, p);
        return matches.inEventTime().sideOutputLateData(Driver.LATE).process(new Describe(), Types.STRING);
    }

    /** outerLimit is the time limit of the sequences around the steps, or 0. A group of Flink has none. */
    private static Pattern<Event, Event> steps(JsonNode steps, AfterMatchSkipStrategy skip, long outerLimit) {
        Pattern<Event, Event> p = null;
        for (JsonNode s : steps) {
            long own = s.get("Within").asLong();
            long limit = own == 0 || outerLimit == 0 ? Math.max(own, outerLimit) : Math.min(own, outerLimit);
            String link = s.get("Link").asText();
            if (s.hasNonNull("Sequence")) {
                p = addGroup(p, link, steps(s.get("Sequence"), AfterMatchSkipStrategy.noSkip(), limit), skip);
                repeat(p, s, null);
                continue;
            }
            p = addStep(p, link, s.get("Name").asText(), skip);
            p.where(new Is(s.get("Is").asInt(), s.get("Rises").asText(), s.get("Sums").asText()));
            Duration within = limit > 0 ? Duration.ofMillis(limit) : null;
            if (within != null && s.get("Min").asInt() == 0) {
                p.within(within, WithinType.PREVIOUS_AND_CURRENT);
            }
            repeat(p, s, within);
        }
        return p;
    }

    private static Pattern<Event, Event> addStep(
            Pattern<Event, Event> p, String link, String name, AfterMatchSkipStrategy skip) {
        return switch (link) {
            case "Begin" -> Pattern.begin(name, skip);
            case "Next" -> p.next(name);
            case "FollowedBy" -> p.followedBy(name);
            case "FollowedByAny" -> p.followedByAny(name);
            case "NotNext" -> p.notNext(name);
            case "NotFollowedBy" -> p.notFollowedBy(name);
            default -> throw new IllegalArgumentException("unknown link " + link);
        };
    }

    private static Pattern<Event, Event> addGroup(
            Pattern<Event, Event> p, String link, Pattern<Event, Event> group, AfterMatchSkipStrategy skip) {
        return switch (link) {
            case "Begin" -> Pattern.begin(group, skip);
            case "Next" -> p.next(group);
            case "FollowedBy" -> p.followedBy(group);
            case "FollowedByAny" -> p.followedByAny(group);
            default -> throw new IllegalArgumentException("unknown link " + link);
        };
    }

    private static AfterMatchSkipStrategy skip(String strategy, String step) {
        return switch (strategy) {
            case "SkipToNext" -> AfterMatchSkipStrategy.skipToNext();
            case "SkipPastLast" -> AfterMatchSkipStrategy.skipPastLastEvent();
            case "SkipToFirst" -> AfterMatchSkipStrategy.skipToFirst(step);
            case "SkipToLast" -> AfterMatchSkipStrategy.skipToLast(step);
            default -> AfterMatchSkipStrategy.noSkip();
        };
    }

    /** within is the time limit between the records of a repetition, or null. */
    private static void repeat(Pattern<Event, Event> p, JsonNode s, Duration within) {
        int min = s.get("Min").asInt(), max = s.get("Max").asInt();
        if (max > 0) {
            p.times(min, max, within);
        } else if (min > 0) {
            p.timesOrMore(min, within);
        }
        if (s.get("Optional").asBoolean()) {
            p.optional();
        }
        switch (s.get("Inner").asText()) {
            case "Consecutive" -> p.consecutive();
            case "Combinations" -> p.allowCombinations();
            default -> {}
        }
        if (s.get("Greedy").asBoolean()) {
            p.greedy();
        }
        if (s.get("Until").asInt() != 0) {
            p.until(new Until(s.get("Until").asInt(), s.get("Name").asText(), s.get("UntilAfter").asInt()));
        }
    }

    private static final class Is extends IterativeCondition<Event> {
        private final int kinds;
        private final String rises, sums;

        Is(int kinds, String rises, String sums) {
            this.kinds = kinds;
            this.rises = rises;
            this.sums = sums;
        }

        @Override
        public boolean filter(Event e, Context<Event> earlier) throws Exception {
            if ((kinds >> e.kind & 1) == 0) {
                return false;
            }
            int last = 0, sum = e.value;
            for (Event c : rises.isEmpty() ? List.<Event>of() : earlier.getEventsForPattern(rises)) {
                last = c.value;
            }
            for (Event c : sums.isEmpty() ? List.<Event>of() : earlier.getEventsForPattern(sums)) {
                sum += c.value;
            }
            return e.value >= last && (sums.isEmpty() || sum < SUM_LIMIT);
        }
    }

    private static final class Until extends IterativeCondition<Event> {
        private final int kinds, after;
        private final String step;

        Until(int kinds, String step, int after) {
            this.kinds = kinds;
            this.step = step;
            this.after = after;
        }

        @Override
        public boolean filter(Event e, Context<Event> earlier) throws Exception {
            int count = 0;
            for (Event ignored : after == 0 ? List.<Event>of() : earlier.getEventsForPattern(step)) {
                count++;
            }
            return (kinds >> e.kind & 1) != 0 && count >= after;
        }
    }

    private static final class Describe extends PatternProcessFunction<Event, String> implements TimedOutPartialMatchHandler<Event> {
        @Override
        public void processMatch(Map<String, List<Event>> match, Context context, Collector<String> out) {
            out.collect(text(match));
        }

        @Override
        public void processTimedOutMatch(Map<String, List<Event>> match, Context context) {
            context.output(Driver.TIMED_OUT, text(match));
        }

        /** Lists the records by the name of their step. Flink does not tell their order across steps. */
        private static String text(Map<String, List<Event>> match) {
            StringJoiner text = new StringJoiner(" ");
            new TreeMap<>(match).forEach((step, events) -> events.forEach(e -> text.add(step + e.id)));
            return text.toString();
        }
    }
}
