package nexmark;

import static nexmark.Digest.ints;
import static nexmark.Digest.texts;
import static org.apache.flink.api.common.typeinfo.Types.LONG;
import static org.apache.flink.api.common.typeinfo.Types.STRING;
import static org.apache.flink.api.common.typeinfo.Types.TUPLE;

import java.io.Serializable;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import nexmark.Generator.*;
import org.apache.flink.api.common.functions.*;
import org.apache.flink.api.common.state.*;
import org.apache.flink.api.common.typeinfo.*;
import org.apache.flink.api.java.tuple.*;
import org.apache.flink.streaming.api.datastream.*;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.co.*;
import org.apache.flink.streaming.api.functions.windowing.*;
import org.apache.flink.streaming.api.windowing.assigners.*;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/** The queries of bench/nexmark, with the same steps except in q15. The Go code describes each query. */
public final class Queries {
  private static final Duration TEN_SECONDS = Duration.ofSeconds(10), LONGEST_AUCTION = Duration.ofMillis(340);

  static void build(String query, DataStream<Event> in) {
    switch (query) {
      case "q0" -> passThrough(in);
      case "q3" -> localItems(in);
      case "q4" -> categoryAverage(in);
      case "q5" -> hotItems(in);
      case "q7" -> highestBids(in);
      case "q8" -> newUsers(in);
      case "q9" -> winningBids(in);
      case "q11" -> userSessions(in);
      case "q15" -> dailyStatistics(in);
      case "q18" -> lastBids(in);
      case "q20" -> expandedBids(in);
      default -> throw new IllegalArgumentException("unknown query " + query);
    }
  }

  private static DataStream<Bid> bids(DataStream<Event> in) {
    return in.flatMap((Event e, Collector<Bid> out) -> { if (e.bid != null) out.collect(e.bid); }).returns(Bid.class);
  }

  /** Selects the bids and projects them in one operator. */
  private static <T> DataStream<T> bids(DataStream<Event> in, MapFunction<Bid, T> project, TypeInformation<T> type) {
    return in.flatMap((Event e, Collector<T> out) -> { if (e.bid != null) out.collect(project.map(e.bid)); }, type);
  }

  private static DataStream<Auction> auctions(DataStream<Event> in) {
    return in.flatMap((Event e, Collector<Auction> out) -> { if (e.auction != null) out.collect(e.auction); }).returns(Auction.class);
  }

  private static DataStream<Person> persons(DataStream<Event> in) {
    return in.flatMap((Event e, Collector<Person> out) -> { if (e.person != null) out.collect(e.person); }).returns(Person.class);
  }

  // q0

  public static class ShortBid { public long auction, bidder, price, dateTime; public String extra; }

  private static void passThrough(DataStream<Event> in) {
    in.flatMap((Event e, Collector<ShortBid> out) -> {
      Bid b = e.bid;
      if (b == null) return;
      ShortBid s = new ShortBid();
      s.auction = b.auction; s.bidder = b.bidder; s.price = b.price; s.dateTime = b.dateTime; s.extra = b.extra;
      out.collect(s);
    }).returns(ShortBid.class).sinkTo(new Digest<>(null, b -> texts(ints(0, b.auction, b.bidder, b.price, b.dateTime), b.extra)));
  }

  // q3 and q20

  interface Join<A, B, O> extends Serializable { O of(A a, B b); }

  private static <A, B, O> DataStream<O> joinForever(KeyedStream<A, Long> one, KeyedStream<B, Long> many, Join<A, B, O> join, TypeInformation<O> type) {
    var oneState = new ValueStateDescriptor<>("one", one.getType());
    var waitingState = new ListStateDescriptor<>("waiting", many.getType());
    return one.connect(many).process(new KeyedCoProcessFunction<Long, A, B, O>() {
      transient ValueState<A> first;
      transient ListState<B> waiting;

      @Override public void open(OpenContext c) {
        first = getRuntimeContext().getState(oneState);
        waiting = getRuntimeContext().getListState(waitingState);
      }

      @Override public void processElement1(A a, Context c, Collector<O> out) throws Exception {
        for (B b : waiting.get()) out.collect(join.of(a, b));
        waiting.clear();
        first.update(a);
      }

      @Override public void processElement2(B b, Context c, Collector<O> out) throws Exception {
        A a = first.value();
        if (a == null) waiting.add(b);
        else out.collect(join.of(a, b));
      }
    }, type);
  }

  private static void localItems(DataStream<Event> in) {
    DataStream<Tuple4<Long, String, String, String>> sellers = persons(in)
        .filter(p -> p.state.equals("OR") || p.state.equals("ID") || p.state.equals("CA"))
        .map(p -> Tuple4.of(p.id, p.name, p.city, p.state), TUPLE(LONG, STRING, STRING, STRING));
    DataStream<Tuple2<Long, Long>> items = auctions(in).filter(a -> a.category == 10).map(a -> Tuple2.of(a.id, a.seller), TUPLE(LONG, LONG));
    DataStream<Tuple4<String, String, String, Long>> rows = joinForever(sellers.keyBy(s -> s.f0, LONG), items.keyBy(i -> i.f1, LONG),
        (s, i) -> Tuple4.of(s.f1, s.f2, s.f3, i.f0), TUPLE(STRING, STRING, STRING, LONG));
    rows.sinkTo(new Digest<>(null, r -> ints(texts(0, r.f0, r.f1, r.f2), r.f3)));
  }

  private static final TypeInformation<Tuple2<Auction, Bid>> AUCTION_BID = TUPLE(Types.POJO(Auction.class), Types.POJO(Bid.class));

  private static long hashAuctionBid(Tuple2<Auction, Bid> p) { return Digest.bid(Digest.auction(0, p.f0), p.f1); }

  private static void expandedBids(DataStream<Event> in) {
    joinForever(auctions(in).filter(a -> a.category == 10).keyBy(a -> a.id, LONG), bids(in).keyBy(b -> b.auction, LONG), Tuple2::of, AUCTION_BID)
        .sinkTo(new Digest<>(null, Queries::hashAuctionBid));
  }

  // q4 and q9

  private static <A, B, O> DataStream<O> duringAuction(KeyedStream<A, Long> auctions, KeyedStream<B, Long> bids, Join<A, B, O> join, TypeInformation<O> type) {
    return auctions.intervalJoin(bids).between(Duration.ZERO, LONGEST_AUCTION).process(new ProcessJoinFunction<A, B, O>() {
      @Override public void processElement(A a, B b, Context c, Collector<O> out) { out.collect(join.of(a, b)); }
    }, type);
  }

  private static void categoryAverage(DataStream<Event> in) {
    DataStream<Tuple3<Long, Long, Long>> terms = auctions(in).map(a -> Tuple3.of(a.id, a.category, a.expires), TUPLE(LONG, LONG, LONG));
    DataStream<Tuple3<Long, Long, Long>> offers = bids(in, b -> Tuple3.of(b.auction, b.price, b.dateTime), TUPLE(LONG, LONG, LONG));
    // The fields are the auction, the category, the price, and whether the bid is in time.
    DataStream<Tuple4<Long, Long, Long, Boolean>> joined = duringAuction(terms.keyBy(t -> t.f0, LONG), offers.keyBy(o -> o.f0, LONG),
        (t, o) -> Tuple4.of(t.f0, t.f1, o.f1, o.f2 <= t.f2), TUPLE(LONG, LONG, LONG, Types.BOOLEAN));
    DataStream<Tuple2<Long, Long>> rows = joined.filter(o -> o.f3).keyBy(o -> o.f0, LONG).process(new HighestPrice())
        .keyBy(t -> t.f0, LONG).reduce((a, b) -> Tuple3.of(a.f0, a.f1 + b.f1, a.f2 + b.f2))
        .map(t -> Tuple2.of(t.f0, t.f1 / t.f2), TUPLE(LONG, LONG));
    rows.sinkTo(new Digest<>(r -> r.f0, r -> ints(0, r.f0, r.f1)));
  }

  /** Emits the category and the changes of its sum and of its number of auctions. */
  private static class HighestPrice extends KeyedProcessFunction<Long, Tuple4<Long, Long, Long, Boolean>, Tuple3<Long, Long, Long>> {
    transient ValueState<Long> price;

    @Override public void open(OpenContext c) { price = getRuntimeContext().getState(new ValueStateDescriptor<>("price", LONG)); }

    @Override public void processElement(Tuple4<Long, Long, Long, Boolean> o, Context c, Collector<Tuple3<Long, Long, Long>> out) throws Exception {
      Long old = price.value();
      if (old != null && o.f2 <= old) return;
      out.collect(old == null ? Tuple3.of(o.f1, o.f2, 1L) : Tuple3.of(o.f1, o.f2 - old, 0L));
      price.update(o.f2);
    }
  }

  private static void winningBids(DataStream<Event> in) {
    duringAuction(auctions(in).keyBy(a -> a.id, LONG), bids(in).keyBy(b -> b.auction, LONG), Tuple2::of, AUCTION_BID)
        .filter(p -> p.f1.dateTime <= p.f0.expires).keyBy(p -> p.f0.id, LONG).process(new Winner())
        .sinkTo(new Digest<>(p -> p.f0.id, Queries::hashAuctionBid));
  }

  public static class Rank { public long price, dateTime, bidder; }

  private static class Winner extends KeyedProcessFunction<Long, Tuple2<Auction, Bid>, Tuple2<Auction, Bid>> {
    transient ValueState<Rank> best;

    @Override public void open(OpenContext c) { best = getRuntimeContext().getState(new ValueStateDescriptor<>("rank", Rank.class)); }

    @Override public void processElement(Tuple2<Auction, Bid> p, Context c, Collector<Tuple2<Auction, Bid>> out) throws Exception {
      Rank r = best.value();
      Bid b = p.f1;
      if (r == null) r = new Rank();
      if (b.price != r.price ? b.price < r.price : b.dateTime != r.dateTime ? b.dateTime > r.dateTime : b.bidder >= r.bidder) return;
      r.price = b.price; r.dateTime = b.dateTime; r.bidder = b.bidder;
      best.update(r);
      out.collect(p);
    }
  }

  // q5 and q11

  public static class WindowCount { public long id, start, end, bids; }

  private static long hashCount(WindowCount c) { return ints(0, c.id, c.start, c.end, c.bids); }

  private static DataStream<WindowCount> count(DataStream<Long> ids, WindowAssigner<Object, TimeWindow> windows) {
    return ids.keyBy(id -> id, LONG).window(windows).aggregate(new AggregateFunction<Long, long[], Long>() {
      @Override public long[] createAccumulator() { return new long[1]; }
      @Override public long[] add(Long id, long[] n) { n[0]++; return n; }
      @Override public long[] merge(long[] a, long[] b) { a[0] += b[0]; return a; }
      @Override public Long getResult(long[] n) { return n[0]; }
    }, new WindowFunction<Long, WindowCount, Long, TimeWindow>() {
      @Override public void apply(Long id, TimeWindow w, Iterable<Long> n, Collector<WindowCount> out) {
        WindowCount c = new WindowCount();
        c.id = id; c.start = w.getStart(); c.end = w.getEnd(); c.bids = n.iterator().next();
        out.collect(c);
      }
    });
  }

  private static void hotItems(DataStream<Event> in) {
    Duration slide = Duration.ofSeconds(2);
    count(bids(in, b -> b.auction, LONG), SlidingEventTimeWindows.of(TEN_SECONDS, slide))
        .windowAll(TumblingEventTimeWindows.of(slide)).apply(new AllWindowFunction<WindowCount, WindowCount, TimeWindow>() {
          @Override public void apply(TimeWindow w, Iterable<WindowCount> all, Collector<WindowCount> out) {
            long most = 0;
            for (WindowCount c : all) most = Math.max(most, c.bids);
            for (WindowCount c : all) if (c.bids == most) out.collect(c);
          }
        }).sinkTo(new Digest<>(null, Queries::hashCount));
  }

  private static void userSessions(DataStream<Event> in) {
    count(bids(in, b -> b.bidder, LONG), EventTimeSessionWindows.withGap(TEN_SECONDS)).sinkTo(new Digest<>(null, Queries::hashCount));
  }

  // q7

  private static void highestBids(DataStream<Event> in) {
    TypeInformation<List<Bid>> list = Types.LIST(Types.POJO(Bid.class));
    bids(in).windowAll(TumblingEventTimeWindows.of(TEN_SECONDS)).aggregate(new AggregateFunction<Bid, List<Bid>, List<Bid>>() {
      @Override public List<Bid> createAccumulator() { return new ArrayList<>(); }
      @Override public List<Bid> getResult(List<Bid> top) { return top; }

      @Override public List<Bid> add(Bid b, List<Bid> top) {
        if (!top.isEmpty() && top.get(0).price < b.price) top.clear();
        if (top.isEmpty() || top.get(0).price == b.price) top.add(b);
        return top;
      }

      @Override public List<Bid> merge(List<Bid> top, List<Bid> other) {
        for (Bid b : other) add(b, top);
        return top;
      }
    }, list, list).flatMap((List<Bid> top, Collector<Bid> out) -> top.forEach(out::collect)).returns(Bid.class)
        .sinkTo(new Digest<>(null, b -> Digest.bid(0, b)));
  }

  // q8

  private static void newUsers(DataStream<Event> in) {
    DataStream<Tuple2<Long, String>> users = persons(in).map(p -> Tuple2.of(p.id, p.name), TUPLE(LONG, STRING));
    users.coGroup(auctions(in).map(a -> a.seller, LONG)).where(u -> u.f0, LONG).equalTo(s -> s, LONG)
        .window(TumblingEventTimeWindows.of(TEN_SECONDS))
        .apply(new CoGroupFunction<Tuple2<Long, String>, Long, Tuple2<Long, String>>() {
          @Override public void coGroup(Iterable<Tuple2<Long, String>> registered, Iterable<Long> opened, Collector<Tuple2<Long, String>> out) {
            if (registered.iterator().hasNext() && opened.iterator().hasNext()) out.collect(registered.iterator().next());
          }
        }).process(new org.apache.flink.streaming.api.functions.ProcessFunction<Tuple2<Long, String>, Tuple3<Long, Long, String>>() {
          // A CoGroupFunction does not see its window, but its results have the window's last millisecond.
          @Override public void processElement(Tuple2<Long, String> u, Context c, Collector<Tuple3<Long, Long, String>> out) {
            out.collect(Tuple3.of(u.f0, c.timestamp() + 1 - TEN_SECONDS.toMillis(), u.f1));
          }
        }).sinkTo(new Digest<>(null, u -> texts(ints(0, u.f0, u.f1), u.f2)));
  }

  // q15 has one keyed function, which is faster on Flink than the parallel steps of the Go query.

  public static class DayStatistics { public long day; public long[] bids = new long[4], bidders = new long[4], auctions = new long[4]; }

  private static void dailyStatistics(DataStream<Event> in) {
    DataStream<Tuple4<Long, Long, Long, Long>> days = bids(in,
        b -> Tuple4.of(b.dateTime / 86_400_000, b.auction, b.bidder, b.price), TUPLE(LONG, LONG, LONG, LONG));
    days.keyBy(b -> b.f0, LONG).process(new DayCounter())
        .sinkTo(new Digest<>(s -> s.day, s -> ints(ints(ints(ints(0, s.day), s.bids), s.bidders), s.auctions)));
  }

  /** Emits the object that it keeps in state, which the chained sink reads before the next record. */
  private static class DayCounter extends KeyedProcessFunction<Long, Tuple4<Long, Long, Long, Long>, DayStatistics> {
    transient ValueState<DayStatistics> statistics;
    transient MapState<Long, Integer> bidders, auctions;

    @Override public void open(OpenContext c) {
      statistics = getRuntimeContext().getState(new ValueStateDescriptor<>("statistics", DayStatistics.class));
      bidders = getRuntimeContext().getMapState(new MapStateDescriptor<>("bidders", LONG, Types.INT));
      auctions = getRuntimeContext().getMapState(new MapStateDescriptor<>("auctions", LONG, Types.INT));
    }

    @Override public void processElement(Tuple4<Long, Long, Long, Long> b, Context c, Collector<DayStatistics> out) throws Exception {
      DayStatistics s = statistics.value();
      if (s == null) s = new DayStatistics();
      int band = b.f3 < 10_000 ? 1 : b.f3 < 1_000_000 ? 2 : 3;
      s.day = b.f0;
      s.bids[0]++;
      s.bids[band]++;
      countOnce(bidders, b.f2, band, s.bidders);
      countOnce(auctions, b.f1, band, s.auctions);
      statistics.update(s);
      out.collect(s);
    }

    private static void countOnce(MapState<Long, Integer> counted, Long id, int band, long[] counts) throws Exception {
      Integer seen = counted.get(id);
      int bits = seen == null ? 0 : seen;
      if ((bits & (1 << band)) != 0) return;
      if (seen == null) counts[0]++;
      counts[band]++;
      counted.put(id, bits | (1 << band));
    }
  }

  // q18

  private static void lastBids(DataStream<Event> in) {
    TypeInformation<Tuple2<Long, Long>> key = TUPLE(LONG, LONG);
    bids(in).keyBy(b -> Tuple2.of(b.bidder, b.auction), key).reduce((a, b) -> {
      int order = a.dateTime != b.dateTime ? Long.compare(a.dateTime, b.dateTime) : Long.compare(a.price, b.price);
      return order > 0 || order == 0 && a.extra.compareTo(b.extra) > 0 ? a : b;
    }).sinkTo(new Digest<>(b -> ints(0, b.bidder, b.auction), b -> Digest.bid(0, b)));
  }
}
