package io.quorate;

import io.quorate.v1.Bookmark;
import io.quorate.v1.NameSnapshot;
import io.quorate.v1.Value;
import io.quorate.v1.ValueSnapshot;
import io.quorate.v1.WatchNamesResponse;
import io.quorate.v1.WatchValuesResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

/** Holds back the messages of one stream of values or names until a snapshot or transaction is complete. */
final class Batcher<M> {
    private List<M> held = new ArrayList<>();

    /** Whether more messages of a snapshot must follow. */
    private boolean inSnapshot;

    private Batcher() {}

    /** Returns a function from each message of a new stream to the messages that the program may see then. */
    static Function<WatchValuesResponse, List<WatchValuesResponse>> ofValues() {
        Batcher<WatchValuesResponse> batcher = new Batcher<>();
        return received -> {
            WatchValuesResponse message = received;
            ValueSnapshot snapshot = message.getSnapshot();
            if (message.hasSnapshot() && batcher.startsSnapshot(snapshot.getFirst(), snapshot.getMore())) {
                message = message.toBuilder()
                        .setSnapshot(snapshot.toBuilder().setFirst(true))
                        .build();
            }
            boolean hasData = message.hasSnapshot() || message.hasPut() || message.hasDeleted();
            return batcher.add(message, message.getCursor(), hasData);
        };
    }

    /** As {@link #ofValues}, for names. */
    static Function<WatchNamesResponse, List<WatchNamesResponse>> ofNames() {
        Batcher<WatchNamesResponse> batcher = new Batcher<>();
        return received -> {
            WatchNamesResponse message = received;
            NameSnapshot snapshot = message.getSnapshot();
            if (message.hasSnapshot() && batcher.startsSnapshot(snapshot.getFirst(), snapshot.getMore())) {
                message = message.toBuilder()
                        .setSnapshot(snapshot.toBuilder().setFirst(true))
                        .build();
            }
            boolean hasData = message.hasSnapshot() || message.hasBound() || message.hasUnbound();
            return batcher.add(message, message.getCursor(), hasData);
        };
    }

    /** As {@link #ofValues}, without other paths: agents before 0.4.0 ignore the field {@code exact}. */
    static Function<WatchValuesResponse, List<WatchValuesResponse>> ofValue(String path) {
        return ofValues()
                .andThen(batch ->
                        batch.stream().flatMap(message -> only(path, message)).toList());
    }

    /** Removes other paths from a message. A bookmark keeps the cursor of a removed change. */
    private static Stream<WatchValuesResponse> only(String path, WatchValuesResponse message) {
        WatchValuesResponse.Builder kept = message.toBuilder();
        if (message.hasSnapshot()) {
            List<Value> values = message.getSnapshot().getValuesList().stream()
                    .filter(value -> value.getPath().equals(path))
                    .toList();
            kept.getSnapshotBuilder().clearValues().addAllValues(values);
        } else if ((message.hasPut() && !message.getPut().getPath().equals(path))
                || (message.hasDeleted() && !message.getDeleted().getPath().equals(path))) {
            if (message.getCursor().isEmpty()) {
                return Stream.empty();
            }
            kept.setBookmark(Bookmark.getDefaultInstance());
        }
        return Stream.of(kept.build());
    }

    /** Returns whether a message starts a snapshot. Agents before 0.4.0 do not say so. */
    private boolean startsSnapshot(boolean first, boolean more) {
        boolean starts = first || !inSnapshot;
        if (starts) {
            held.clear();
        }
        inSnapshot = more;
        return starts;
    }

    private List<M> add(M message, String cursor, boolean hasData) {
        held.add(message);
        if (cursor.isEmpty() && (hasData || held.size() > 1)) {
            return List.of();
        }
        List<M> batch = held;
        held = new ArrayList<>();
        return batch;
    }
}
