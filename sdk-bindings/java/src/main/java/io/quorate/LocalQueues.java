package io.quorate;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * First-in-first-out queues for the objects of one session with the same lock, election or barrier. Agents grant a lock
 * to a session. Without these queues, all lock objects of that session would hold it at once. Objects with a shared
 * mode are admitted together.
 *
 * <p>This class does no IO. It is used only in the client's thread.
 */
final class LocalQueues {
    /** The kind of a path. */
    enum Kind {
        LOCK,
        ELECTION,
        BARRIER
    }

    /** The path of a queue. */
    record Key(Kind kind, String path) {}

    /** The place of one object in a queue, from its request until its release. */
    static final class QueueEntry {
        private final Key key;
        private final boolean shared;
        private final CompletableFuture<Void> begun = new CompletableFuture<>();
        private volatile boolean over;

        private QueueEntry(Key key, boolean shared) {
            this.key = key;
            this.shared = shared;
        }

        /** {@return completes when the object is admitted and may ask the agents; fails if the session is over} */
        CompletableFuture<Void> begun() {
            return begun;
        }

        boolean hasBegun() {
            return begun.isDone() && !begun.isCompletedExceptionally();
        }

        /** {@return whether the place has ended, so that the object holds nothing} */
        boolean isOver() {
            return over;
        }
    }

    private final Map<Key, List<QueueEntry>> queues = new HashMap<>();
    private final Map<Key, CompletableFuture<Void>> departures = new HashMap<>();
    private QuorateException refusal;

    /** Joins a queue. */
    QueueEntry take(Key key, boolean shared) {
        QueueEntry entry = new QueueEntry(key, shared);
        if (refusal != null) {
            entry.over = true;
            entry.begun.completeExceptionally(refusal);
            return entry;
        }
        queues.computeIfAbsent(key, absent -> new ArrayList<>()).add(entry);
        begin(key);
        return entry;
    }

    /** {@return whether an object would be admitted at once} */
    boolean isFree(Key key, boolean shared) {
        return queue(key).stream().allMatch(entry -> shared && entry.shared);
    }

    /** Removes an object that has nothing at the agents. */
    void drop(QueueEntry entry) {
        if (entry.over) {
            return;
        }
        entry.over = true;
        List<QueueEntry> queue = queues.get(entry.key);
        queue.remove(entry);
        if (queue.isEmpty()) {
            queues.remove(entry.key);
        }
        begin(entry.key);
    }

    /**
     * Starts to remove an object that may have something at the agents.
     *
     * @return what to complete when the agents have confirmed the release, to admit the next object; empty if other
     *     objects of the session share the path
     */
    Optional<CompletableFuture<Void>> leave(QueueEntry entry) {
        boolean last =
                entry.hasBegun() && queue(entry.key).stream().noneMatch(other -> other != entry && other.hasBegun());
        Optional<CompletableFuture<Void>> departure = last ? Optional.of(depart(entry.key)) : Optional.empty();
        drop(entry);
        return departure;
    }

    /** Starts to remove all objects that have something at the agents; see {@link #leave}. */
    CompletableFuture<Void> leaveAll(Key key) {
        CompletableFuture<Void> departure = depart(key);
        List.copyOf(queue(key)).stream().filter(QueueEntry::hasBegun).forEach(this::drop);
        return departure;
    }

    /** {@return completes when no release is under way} */
    CompletableFuture<Void> departure(Key key) {
        return departures.getOrDefault(key, CompletableFuture.completedFuture(null));
    }

    /** Closes all queues with an error. */
    void refuse(QuorateException why) {
        if (refusal == null) {
            refusal = why;
            List<QueueEntry> waiting = queues.values().stream()
                    .flatMap(List::stream)
                    .filter(entry -> !entry.begun.isDone())
                    .toList();
            waiting.forEach(entry -> entry.begun.completeExceptionally(why));
        }
    }

    /** {@return the error with which the queues were closed; empty while they are open} */
    Optional<Throwable> refusal() {
        return Optional.ofNullable(refusal);
    }

    private CompletableFuture<Void> depart(Key key) {
        CompletableFuture<Void> departure = new CompletableFuture<>();
        departures.put(key, departure);
        departure.whenComplete((done, error) -> {
            departures.remove(key, departure);
            begin(key);
        });
        return departure;
    }

    private List<QueueEntry> queue(Key key) {
        return queues.getOrDefault(key, List.of());
    }

    private void begin(Key key) {
        if (departures.containsKey(key)) {
            return;
        }
        List<QueueEntry> ready = new ArrayList<>();
        for (QueueEntry entry : queue(key)) {
            if (!ready.isEmpty() && !(entry.shared && ready.getFirst().shared)) {
                break;
            }
            ready.add(entry);
        }
        ready.forEach(entry -> entry.begun.complete(null));
    }
}
