package nexmark;

import java.nio.charset.StandardCharsets;

/** The generator of connector/nexmark with its default configuration. Both give the same events. */
public final class Generator {
  /** Exactly one field is not null. */
  public static class Event {
    public Person person;
    public Auction auction;
    public Bid bid;

    long millis() { return bid != null ? bid.dateTime : auction != null ? auction.dateTime : person.dateTime; }
  }

  public static class Person {
    public long id, dateTime;
    public String name, emailAddress, creditCard, city, state, extra;
  }

  public static class Auction {
    public long id, initialBid, reserve, dateTime, expires, seller, category;
    public String itemName, description, extra;
  }

  public static class Bid {
    public long auction, bidder, price, dateTime;
    public String channel, url, extra;
  }

  private static final long START = 1436918400000L, GAMMA = 0x9e3779b97f4a7c15L;
  private static final int FIRST_ID = 1000, BLOCK = 100, LEAD = 10, MIN_STRING = 3, TEXT_SIZE = 1 << 20, PRICE_STEPS = 256;
  private static final String[] STATES = {"AZ", "CA", "ID", "OR", "WA", "WY"};
  private static final String[] CITIES = {"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"};
  private static final String[] FIRST_NAMES = {"Peter", "Paul", "Luke", "John", "Saul", "Vicky", "Kate", "Julie", "Sarah", "Deiter", "Walter"};
  private static final String[] LAST_NAMES = {"Shultz", "Abrams", "Spencer", "White", "Bartels", "Walton", "Smith", "Jones", "Noris"};

  private final String letters, words;
  private final String[] hotChannels = {"Google", "Facebook", "Baidu", "Apple"}, hotUrls = new String[4];
  private final String[] channels = new String[10_000], urls = new String[10_000];
  private final double[] prices = new double[6 * PRICE_STEPS + 1];
  /** The state of the random numbers of the current event. A generator belongs to one thread. */
  private long state;

  Generator() {
    seed(0);
    byte[] l = new byte[TEXT_SIZE + 1000], w = new byte[TEXT_SIZE];
    for (int i = 0; i < l.length; i++) l[i] = (byte) ('a' + below(26));
    for (int i = 0; i < w.length; i++) w[i] = letterOr(' ');
    letters = new String(l, StandardCharsets.ISO_8859_1);
    words = new String(w, StandardCharsets.ISO_8859_1);
    for (int i = 0; i < hotUrls.length; i++) hotUrls[i] = url();
    for (int i = 0; i < urls.length; i++) {
      channels[i] = "channel-" + i;
      urls[i] = url();
      if (below(10) > 0) urls[i] += "&channel_id=" + Math.abs(Integer.reverse(i));
    }
    for (int i = 0; i < prices.length; i++) prices[i] = Math.pow(10, (double) i / PRICE_STEPS) * 100;
  }

  Event event(long id) {
    seed(id + 1);
    long round = id / 50, rem = id % 50, lastAuction = round * 3 + Math.min(rem - 1, 2);
    Event e = new Event();
    if (rem == 0) e.person = person(id, round);
    else if (rem < 4) e.auction = auction(id, round, lastAuction);
    else e.bid = bid(id, round, lastAuction);
    return e;
  }

  private Person person(long id, long lastPerson) {
    Person p = new Person();
    p.id = FIRST_ID + lastPerson;
    p.name = pick(FIRST_NAMES) + " " + pick(LAST_NAMES);
    p.emailAddress = text(7) + "@" + text(5) + ".com";
    p.creditCard = creditCard();
    p.city = pick(CITIES);
    p.state = pick(STATES);
    p.dateTime = millis(id);
    p.extra = extra(8 + p.name.length() + p.emailAddress.length() + p.creditCard.length() + p.city.length() + p.state.length(), 200);
    return p;
  }

  private Auction auction(long id, long lastPerson, long lastAuction) {
    Auction a = new Auction();
    a.id = FIRST_ID + lastAuction;
    a.seller = FIRST_ID + (below(4) == 0 ? anyPerson(lastPerson) : lastPerson / BLOCK * BLOCK);
    a.dateTime = millis(id);
    a.initialBid = price();
    a.itemName = text(20);
    a.description = text(100);
    a.reserve = a.initialBid + price();
    a.expires = a.dateTime + 1 + below(2 * (millis(id + 100 * 50 / 3) - a.dateTime));
    a.category = 10 + below(5);
    a.extra = extra(8 + a.itemName.length() + a.description.length() + 5 * 8, 500);
    return a;
  }

  private Bid bid(long id, long lastPerson, long lastAuction) {
    Bid b = new Bid();
    b.auction = FIRST_ID + (below(2) == 0 ? anyAuction(lastAuction) : lastAuction / BLOCK * BLOCK);
    b.bidder = FIRST_ID + (below(4) == 0 ? anyPerson(lastPerson) : lastPerson / BLOCK * BLOCK + 1);
    b.price = price();
    b.dateTime = millis(id);
    boolean hot = below(2) > 0;
    int origin = (int) below(hot ? hotUrls.length : urls.length);
    b.channel = (hot ? hotChannels : channels)[origin];
    b.url = (hot ? hotUrls : urls)[origin];
    b.extra = extra(4 * 8, 100);
    return b;
  }

  private static long millis(long id) { return START + id / 10; }

  private long anyPerson(long lastPerson) {
    long active = Math.min(lastPerson + 1, 1000);
    return lastPerson + 1 - active + below(active + LEAD);
  }

  private long anyAuction(long lastAuction) {
    long first = Math.max(lastAuction - 100, 0);
    return first + below(lastAuction - first + 1 + LEAD);
  }

  /** Uses the table of connector/nexmark/price.go, so that both engines spend the same on prices. */
  private long price() {
    double exponent = (next() >>> 11) * 0x1p-53 * 6, x = exponent * PRICE_STEPS;
    int i = (int) x;
    double f = (x - i) * (2.302585092994046 / PRICE_STEPS);
    double f2 = f * f, y = prices[i] * ((1 + f) + f2 * ((1.0 / 2 + f * (1.0 / 6)) + f2 * (1.0 / 24 + f * (1.0 / 120)))) + 0.5;
    long rounded = (long) y;
    return y - rounded < 1e-4 || y - rounded > 1 - 1e-4 ? Math.round(StrictMath.pow(10, exponent) * 100) : rounded;
  }

  private String pick(String[] of) { return of[(int) below(of.length)]; }

  private String text(int most) {
    int n = (int) (MIN_STRING + below(most - MIN_STRING)), from = (int) below(TEXT_SIZE - most);
    return words.substring(from, from + n).trim();
  }

  private String extra(int size, int average) {
    int missing = average - size, delta = (missing + 2) / 5;
    int n = missing - delta + (int) below(2 * delta), from = (int) below(TEXT_SIZE);
    return letters.substring(from, from + n);
  }

  private String creditCard() {
    char[] card = "0000 0000 0000 0000".toCharArray();
    for (int end = 4; end <= card.length; end += 5) {
      for (int n = (int) below(10_000), i = end - 1; n > 0; n /= 10, i--) card[i] = (char) ('0' + n % 10);
    }
    return new String(card);
  }

  private String url() { return "https://www.nexmark.com/" + path() + "/" + path() + "/" + path() + "/item.htm?query=1"; }

  private String path() {
    byte[] part = new byte[(int) (MIN_STRING + below(5 - MIN_STRING))];
    for (int i = 0; i < part.length; i++) part[i] = letterOr('_');
    return new String(part, StandardCharsets.ISO_8859_1);
  }

  private byte letterOr(char gap) {
    byte letter = (byte) ('a' + below(26));
    return below(13) == 0 ? (byte) gap : letter;
  }

  private void seed(long event) {
    state = event;
    state = next();
  }

  private long next() {
    long z = state += GAMMA;
    z = (z ^ (z >>> 30)) * 0xbf58476d1ce4e5b9L;
    z = (z ^ (z >>> 27)) * 0x94d049bb133111ebL;
    return z ^ (z >>> 31);
  }

  /** Returns the upper half of the unsigned product of a random number and n. */
  private long below(long n) {
    long r = next();
    return Math.multiplyHigh(r, n) + ((r >> 63) & n);
  }
}
