package io.quorate;

import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.v1.ResponseHeader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;

/**
 * A local copy of the values or names with a prefix. It keeps itself current in the background, through outages of any
 * length, and never shows part of a transaction or snapshot. It is thread-safe. Close it.
 *
 * @param <E> the entry of a path: a value, or the bindings of a name
 */
public final class Cache<E> implements AutoCloseable {
    /**
     * All entries of a cache at one moment.
     *
     * @param entries the entries by path
     * @param revision their revision
     * @param <E> the entry of a path
     */
    public record Snapshot<E>(Map<String, E> entries, long revision) {}

    private final Feed<?> feed;
    private final CompletableFuture<Cache<E>> loaded = new CompletableFuture<>();
    private final Set<CompletableFuture<Void>> waiters = ConcurrentHashMap.newKeySet();

    /** Guards the table and all changes. It is private, so that a program cannot block the client's thread. */
    private final Object lock = new Object();

    private volatile long revision;
    private volatile boolean stale = true;
    private volatile QuorateException error;

    private <M> Cache(Watch<M> watch, CacheTable<M, E> table) {
        feed = new Feed<>(watch, table);
    }

    static <M, E> CompletableFuture<Cache<E>> open(
            Pool pool, Watch<M> watch, CacheTable<M, E> table, Duration timeout) {
        long limit = Spans.nanos(timeout);
        Cache<E> cache = new Cache<>(watch, table);
        if (!pool.execute(() -> cache.feed.start(pool, limit))) {
            cache.end(new Closed());
        }
        CompletableFuture<Cache<E>> opened = Futures.outward(cache.loaded, same -> same);
        opened.whenComplete((same, failure) -> {
            if (failure != null) {
                cache.close();
            }
        });
        return opened;
    }

    /**
     * Returns the entry of a path.
     *
     * @param path the whole path, with the prefix
     * @return the entry; empty if there is none
     */
    public Optional<E> get(String path) {
        synchronized (lock) {
            return feed.table.get(path);
        }
    }

    /** {@return a copy of all entries, with their revision} */
    public Snapshot<E> snapshot() {
        Map<String, E> entries = new HashMap<>();
        synchronized (lock) {
            feed.table
                    .paths()
                    .forEach(path -> entries.put(path, feed.table.get(path).orElseThrow()));
            return new Snapshot<>(Collections.unmodifiableMap(entries), revision);
        }
    }

    /** {@return the revision that the cache shows} */
    public long revision() {
        return revision;
    }

    /** {@return whether the entries may be out of date: the cache has no stream, its agent is cut off, or it ended} */
    public boolean isStale() {
        return stale;
    }

    /** {@return why the cache has ended, such as {@link Closed}; empty while it runs} */
    public Optional<QuorateException> error() {
        return Optional.ofNullable(error);
    }

    /**
     * Returns a future for the next change of the entries or of {@link #isStale}. To miss no change, call this before
     * you read. Cancel a future that you no longer wait for.
     *
     * @return completes at the next change; fails with {@link #error} when the cache has ended
     */
    public CompletableFuture<Void> nextChange() {
        CompletableFuture<Void> waiter = new CompletableFuture<>();
        synchronized (lock) {
            if (error != null) {
                return CompletableFuture.failedFuture(error);
            }
            waiters.add(waiter);
        }
        waiter.whenComplete((done, failure) -> waiters.remove(waiter));
        return Futures.outward(waiter, done -> null);
    }

    /** Ends the cache. The last entries stay readable. Does not block. */
    @Override
    public void close() {
        end(new Closed("the cache is closed"));
    }

    private void end(QuorateException why) {
        synchronized (lock) {
            if (error != null) {
                return;
            }
            stale = true;
            error = why;
        }
        feed.watch.close();
        loaded.completeExceptionally(why);
        waiters.forEach(waiter -> waiter.completeExceptionally(why));
    }

    private void publish(boolean hasChanged, boolean isStale) {
        synchronized (lock) {
            if (hasChanged || stale != isStale) {
                stale = isStale;
                waiters.forEach(waiter -> waiter.complete(null));
            }
        }
    }

    /** Applies the messages of the watch to the table, in the client's thread. */
    private final class Feed<M> {
        private final Watch<M> watch;
        private final CacheTable<M, E> table;
        private final List<M> batch = new ArrayList<>();

        Feed(Watch<M> watch, CacheTable<M, E> table) {
            this.watch = watch;
            this.table = table;
        }

        void start(Pool pool, long limit) {
            watch.onDrop(() -> publish(false, true));
            read();
            Runnable expire = () -> end(new DeadlineExceeded(Duration.ofNanos(limit), watch.tried()));
            Future<?> timer = pool.schedule(expire, limit);
            loaded.whenComplete((cache, failure) -> timer.cancel(false));
        }

        private void read() {
            watch.read(Runnable::run).whenComplete((message, failure) -> {
                if (failure == null) {
                    receive(message);
                    read();
                } else {
                    end(failure instanceof QuorateException known ? known : new Closed());
                }
            });
        }

        private void receive(M message) {
            batch.add(message);
            ResponseHeader header = watch.source().header().apply(message);
            if (!watch.source().cursor().apply(message).isEmpty()) {
                applyBatch(header);
                batch.clear();
            } else if (header.getStale()) {
                publish(false, true);
            }
        }

        private void applyBatch(ResponseHeader header) {
            boolean hasChanged = false;
            synchronized (lock) {
                if (error != null) {
                    return;
                }
                for (M message : batch) {
                    hasChanged |= table.apply(message);
                }
                revision = header.getRevision();
                publish(hasChanged, header.getStale() || watch.endpoint().isEmpty());
            }
            if (hasChanged) {
                loaded.complete(Cache.this);
            }
        }
    }
}
