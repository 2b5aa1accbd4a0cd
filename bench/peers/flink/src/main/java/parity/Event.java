package parity;

/** A record of a case. */
public final class Event {
    public int key, id, kind, value;

    /** Outputs name a late record by its id. */
    @Override
    public String toString() {
        return Integer.toString(id);
    }
}
