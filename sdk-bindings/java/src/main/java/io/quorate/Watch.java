package io.quorate;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Interrupted;
import io.quorate.QuorateException.Tried;
import io.quorate.v1.ResponseHeader;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while nothing
 * changes.
 *
 * <p>When the stream breaks or ends, and within 2 s when its agent stops responding, the watch continues after its last
 * message, at the next endpoint. The agent then sends a snapshot with a {@code reason}: {@code RESUMED} means that
 * there is no gap. {@code LAGGED} and {@code HISTORY_DROPPED} mean that changes are missing, and that the snapshot
 * replaces them. {@code ACCESS_CHANGED} replaces the state, too: the client may now see other paths. The watch returns
 * all of these messages.
 *
 * <p>A watch of values or names returns a snapshot or a transaction only when all its messages have arrived, and never
 * twice. The last of them has a cursor. The first message of a snapshot has {@code first}.
 *
 * <p>A watch leaves an agent that is cut off when another one is current. Otherwise it stays, and {@link #isStale} is
 * true. Watches of membership and quorum always stay, because they report the loss.
 *
 * <p>The watch throws an error only if every agent would answer the same, such as {@link QuorateException.BadCursor},
 * or {@link QuorateException.Unavailable} if the options say when to give up. A slow reader is held back by flow
 * control, and gets a {@code LAGGED} snapshot if it falls too far behind.
 *
 * <p>Read the watch with {@link #next()}, as an iterator, or with a subscriber, but with only one reader at a time. It
 * connects at the first read. Close it, or use it in a try-with-resources statement.
 *
 * @param <M> the messages of the stream
 */
public final class Watch<M> implements Iterator<M>, Flow.Publisher<M>, AutoCloseable {
    /** Time without any message after which a stream is closed while it is read, in nanoseconds. */
    private static final long IDLE = 15_000_000_000L;

    /** The watched call. */
    record Source<Q, M>(
            MethodDescriptor<Q, M> method,
            Function<String, Q> request,
            Function<M, String> cursor,
            Function<M, ResponseHeader> header) {
        ClientCall<Q, M> open(Channel channel, ClientCall.Listener<M> listener, String after) {
            ClientCall<Q, M> call = channel.newCall(method, CallOptions.DEFAULT);
            call.start(listener, new Metadata());
            call.sendMessage(request.apply(after));
            call.halfClose();
            return call;
        }
    }

    private final Pool pool;
    private final Source<?, M> source;
    private final Supplier<Function<M, List<M>>> batchers;
    private final Route route;
    private final Resume resume;
    private final KeyRetry retry;
    private final Pool.Part part = () -> end(new Closed());
    private volatile String cursor;
    private volatile String endpoint;
    private volatile boolean stale;
    private volatile boolean silent;
    private volatile boolean closed;

    // Used only in the client's thread.
    private Reader<M> reader;
    private final Deque<M> ready = new ArrayDeque<>();
    private Runnable onDrop = () -> {};
    private boolean handing;
    private boolean opening;
    private Failure failure;
    private Stream stream;
    private Future<?> timer = CompletableFuture.completedFuture(null);
    private Future<?> listening = CompletableFuture.completedFuture(null);
    private Future<?> search = CompletableFuture.completedFuture(null);

    Watch(Pool pool, Source<?, M> source, WatchOptions options) {
        this(pool, source, options, () -> List::of);
    }

    /** A watch whose streams each get a {@link Batcher}. */
    Watch(Pool pool, Source<?, M> source, WatchOptions options, Supplier<Function<M, List<M>>> batchers) {
        this.batchers = batchers;
        this.pool = pool;
        this.source = source;
        this.cursor = options.cursor();
        int endpoints = pool.options().endpoints().size();
        this.route = new Route(endpoints, pool.preferred(), pool.options().requireQuorum());
        this.retry = pool.keyRetry();
        this.resume = new Resume(route, cursor, options.giveUpAfter().orElse(null));
        pool.add(part, () -> {});
    }

    /**
     * {@return the position after the last message; another watch, also in another process, can resume there; empty at
     * first}
     */
    public String cursor() {
        return cursor;
    }

    /** {@return the endpoint that sends the messages; empty while the watch connects} */
    public Optional<String> endpoint() {
        return Optional.ofNullable(endpoint);
    }

    /**
     * {@return whether the last message, bookmarks included, came from an agent that is cut off or has not joined, or
     * an agent has been silent since then}
     */
    public boolean isStale() {
        return stale || silent;
    }

    /** {@return whether the watch is open} */
    @Override
    public boolean hasNext() {
        return !closed;
    }

    /**
     * Returns the next message, and waits for it without a limit.
     *
     * @return the message
     * @throws NoSuchElementException the watch was closed
     * @throws QuorateException.Unavailable no agent has answered for the maximum time
     * @throws QuorateException.Refused every agent would answer the same
     */
    @Override
    public M next() {
        return next(null);
    }

    /**
     * Returns the next message, and waits for it up to {@code timeout}. A message that comes later goes to the next
     * call.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the message
     * @throws NoSuchElementException the watch was closed
     * @throws QuorateException.DeadlineExceeded no message came in time
     * @throws QuorateException.Unavailable no agent has answered for the maximum time
     * @throws QuorateException.Refused every agent would answer the same
     */
    public M next(Duration timeout) {
        CompletableFuture<M> message = read(Runnable::run);
        try {
            if (timeout != null) {
                message.get(Spans.nanos(timeout), TimeUnit.NANOSECONDS);
            } else {
                message.get();
            }
        } catch (TimeoutException late) {
            if (message.cancel(false)) {
                throw new DeadlineExceeded(timeout, List.of());
            }
        } catch (InterruptedException interrupted) {
            if (message.cancel(false)) {
                Thread.currentThread().interrupt();
                throw new Interrupted(interrupted);
            }
            Thread.currentThread().interrupt();
        } catch (ExecutionException failed) {
            return Futures.await(message);
        }
        return message.join();
    }

    /**
     * As {@link #next()}, without blocking. If the future is cancelled, the message goes to the next call.
     *
     * @return completes with the message
     */
    public CompletableFuture<M> nextAsync() {
        return read(Futures.USERS);
    }

    /**
     * Sends all messages to a subscriber, as many as it requests. When the watch ends, the subscriber gets the error,
     * or {@code onComplete} if the watch was closed. Cancelling the subscription closes the watch.
     *
     * @param subscriber called in the common pool, and first in the thread of the caller
     */
    @Override
    public void subscribe(Flow.Subscriber<? super M> subscriber) {
        new Subscription<>(this, subscriber).begin();
    }

    /** Closes the watch. Does not block. */
    @Override
    public void close() {
        closed = true;
        pool.execute(() -> end(new NoSuchElementException("the watch is closed")));
    }

    Source<?, M> source() {
        return source;
    }

    /** Sets the task that runs when the watch has lost or left its stream. Used only in the client's thread. */
    void onDrop(Runnable task) {
        onDrop = task;
    }

    /** The endpoints that have failed since the last message. Used only in the client's thread. */
    List<Tried> tried() {
        return resume.tried();
    }

    CompletableFuture<M> read(Executor executor) {
        Reader<M> asked = new Reader<>(new CompletableFuture<>(), executor);
        if (!pool.execute(() -> begin(asked))) {
            asked.future.completeExceptionally(new Closed());
        }
        return asked.future;
    }

    private void begin(Reader<M> asked) {
        if (closed) {
            asked.fail(new NoSuchElementException("the watch is closed"));
        } else if (isRead()) {
            asked.fail(new IllegalStateException("the watch has another reader"));
        } else {
            reader = asked;
            goOn();
        }
    }

    private boolean isRead() {
        return reader != null && !reader.future.isDone();
    }

    /** Gives the reader its message. */
    private void goOn() {
        if (handing || opening) {
            return;
        }
        if (!ready.isEmpty()) {
            hand(ready.remove());
        } else if (failure != null) {
            Failure noticed = failure;
            failure = null;
            recover(retry.judge(noticed));
        } else if (stream != null) {
            stream.ask();
        } else {
            open();
        }
    }

    private void open() {
        try {
            Route.Step step = resume.step();
            opening = true;
            timer = pool.schedule(() -> connect(step), step.pause());
        } catch (QuorateException over) {
            fail(over);
        }
    }

    private void connect(Route.Step step) {
        opening = false;
        stream = new Stream(step.index());
        endpoint = pool.endpoint(step.index()).name();
        resume.opened();
        retry.begin();
        try {
            stream.begin(step.requireQuorum());
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            lost(Failure.of(endpoint, thrown));
        }
    }

    private void recover(Failure noticed) {
        try {
            boolean searches = resume.failed(noticed);
            Log.goesOn("a watch", noticed.tried());
            if (searches) {
                opening = true;
                search = pool.search(route, Route.SEARCH, found -> {
                    opening = false;
                    proceed();
                });
            } else {
                open();
            }
        } catch (QuorateException known) {
            fail(known);
        }
    }

    /** Moves a watch that has fallen back, if another agent is current. */
    private void leaveStale() {
        if (search.isDone() && route.sawStale(System.nanoTime())) {
            search = pool.search(route, Route.SEARCH, found -> {
                if (found) {
                    drop();
                    proceed();
                }
            });
        }
    }

    /** Continues for the reader. Without one, the next read does that. */
    private void proceed() {
        if (isRead()) {
            goOn();
        }
    }

    private void lost(Failure noticed) {
        drop();
        failure = noticed;
        proceed();
    }

    private void drop() {
        timer.cancel(false);
        search.cancel(false);
        listening.cancel(false);
        endpoint = null;
        onDrop.run();
        if (stream != null) {
            if (stream.call != null) {
                stream.call.cancel("not needed any more", null);
            }
            stream = null;
        }
    }

    private void end(RuntimeException why) {
        closed = true;
        drop();
        pool.remove(part);
        fail(why);
    }

    private void fail(RuntimeException why) {
        if (isRead()) {
            Reader<M> told = reader;
            reader = null;
            told.fail(why);
        }
    }

    private void hand(M message) {
        Reader<M> told = reader;
        reader = null;
        handing = true;
        told.executor.execute(() -> {
            String before = cursor;
            String after = source.cursor.apply(message);
            cursor = after.isEmpty() ? before : after;
            boolean wasStale = stale;
            stale = source.header.apply(message).getStale();
            boolean taken = told.future.complete(message);
            if (!taken) {
                cursor = before;
                stale = wasStale;
            }
            pool.execute(() -> handed(taken ? null : message));
        });
    }

    /**
     * Records that the reader has its message. If it did not take the message, the next reader gets it. One message is
     * read ahead.
     */
    private void handed(M returned) {
        handing = false;
        if (returned != null) {
            ready.addFirst(returned);
        }
        if (isRead()) {
            goOn();
        } else if (ready.isEmpty() && stream != null) {
            stream.request();
        }
    }

    /** A call that waits for a message. */
    private record Reader<M>(CompletableFuture<M> future, Executor executor) {
        void fail(RuntimeException why) {
            executor.execute(() -> future.completeExceptionally(why));
        }
    }

    /** The stream to one agent. */
    private final class Stream extends ClientCall.Listener<M> {
        private final int index;
        private final Function<M, List<M>> batcher = batchers.get();
        private ClientCall<?, M> call;
        private boolean asked;
        private long readSince;

        Stream(int index) {
            this.index = index;
        }

        void begin(boolean requireQuorum) {
            call = source.open(pool.endpoint(index).ready(requireQuorum), this, resume.cursor());
            ask();
            look();
            // In later rounds, probes begin with the first message, so that a slow link has the time to connect.
            if (resume.isFirstRound(pool.endpoint(index).name())) {
                listen();
            }
        }

        private void listen() {
            if (listening.isDone()) {
                listening = pool.probe(index).listen(Probe.PACE, state -> {
                    if (state == Probe.State.SILENT) {
                        leaveSilent();
                    }
                });
            }
        }

        private void leaveSilent() {
            silent = true;
            lost(Failure.silence(pool.endpoint(index).name()));
        }

        void ask() {
            readSince = System.nanoTime();
            request();
        }

        void request() {
            if (!asked) {
                asked = true;
                call.request(1);
            }
        }

        /**
         * Schedules the next check for a silent stream. One timer at a time costs less than a timer for each message.
         */
        private void look() {
            if (stream != this) {
                return;
            }
            long left = isRead() ? readSince + IDLE - System.nanoTime() : IDLE;
            if (left <= 0) {
                leaveSilent();
            } else {
                timer = pool.schedule(this::look, left);
            }
        }

        @Override
        public void onMessage(M message) {
            if (stream != this) {
                return;
            }
            asked = false;
            silent = false;
            listen();
            boolean isStale = source.header.apply(message).getStale();
            pool.endpoint(index).staleness().observe(isStale);
            if (isStale) {
                leaveStale();
            } else {
                pool.prefer(index);
            }
            resume.received(source.cursor.apply(message));
            if (ready.addAll(batcher.apply(message))) {
                proceed();
            } else {
                ask();
            }
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (stream == this) {
                Status why = status.isOk() ? Status.UNAVAILABLE.withDescription("the stream was ended") : status;
                lost(new Failure(pool.endpoint(index).name(), why, trailers));
            }
        }
    }
}
