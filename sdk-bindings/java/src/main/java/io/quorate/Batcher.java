package io.quorate;

import io.quorate.v1.WatchNamesResponse;
import io.quorate.v1.WatchValuesResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Holds back the messages of one stream of values or names until a snapshot or transaction is complete. */
final class Batcher<M> {
    private List<M> held = new ArrayList<>();

    private Batcher() {}

    /** Returns a function from each message of a new stream to the messages that the program may see then. */
    static Function<WatchValuesResponse, List<WatchValuesResponse>> ofValues() {
        Batcher<WatchValuesResponse> batcher = new Batcher<>();
        return message -> {
            boolean hasData = message.hasSnapshot() || message.hasPut() || message.hasDeleted();
            boolean startsSnapshot = message.getSnapshot().getFirst();
            return batcher.add(message, message.getCursor(), hasData, startsSnapshot);
        };
    }

    /** As {@link #ofValues}, for names. */
    static Function<WatchNamesResponse, List<WatchNamesResponse>> ofNames() {
        Batcher<WatchNamesResponse> batcher = new Batcher<>();
        return message -> {
            boolean hasData = message.hasSnapshot() || message.hasBound() || message.hasUnbound();
            boolean startsSnapshot = message.getSnapshot().getFirst();
            return batcher.add(message, message.getCursor(), hasData, startsSnapshot);
        };
    }

    private List<M> add(M message, String cursor, boolean hasData, boolean startsSnapshot) {
        if (startsSnapshot) {
            held.clear();
        }
        held.add(message);
        if (cursor.isEmpty() && (hasData || held.size() > 1)) {
            return List.of();
        }
        List<M> batch = held;
        held = new ArrayList<>();
        return batch;
    }
}
