package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.quorate.QuorateException.BadOptions;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.Refused;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The endpoints of a client, calls with failover, and the thread that does all the work of the client. Only DNS
 * queries, which block, run in other threads.
 */
final class Pool {
    private static final long LIMIT_SECONDS = 5;
    private static final long INSIST = 1_000_000_000;

    /** An activity that ends with its client. */
    interface Part {
        /** Ends the activity, because the client is closed. Called in the client's thread. */
        void stop();
    }

    private final ClientOptions options;
    private final Optional<CurrentKey> key;
    private final List<Endpoint> endpoints = new ArrayList<>();
    private final Set<Thread> threads = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    private final EventLoopGroup loop =
            new MultiThreadIoEventLoopGroup(1, daemon("quorate client"), NioIoHandler.newFactory());
    private final ExecutorService lookups = new ThreadPoolExecutor(
            0, Integer.MAX_VALUE, 1, TimeUnit.SECONDS, new SynchronousQueue<>(), daemon("quorate lookup"));
    private final Set<Part> parts = ConcurrentHashMap.newKeySet();
    private final List<Probe> probes = new ArrayList<>();
    private volatile int preferred;
    private volatile boolean closed;

    Pool(ClientOptions options) {
        this(options, PlaintextGuard.ofEnvironment());
    }

    /** The guard applies if the client has a key and no TLS. */
    Pool(ClientOptions options, Optional<PlaintextGuard> guard) {
        this.options = options;
        try {
            Optional<TlsFiles> tls = options.tls().map(TlsFiles::new);
            key = options.key().open();
            // Other keys are worthless on another machine, or meant for a proxy.
            boolean hasAccountKey = key.isPresent() && key.get().get().startsWith("qk.");
            Optional<PlaintextGuard> needed = hasAccountKey && tls.isEmpty() ? guard : Optional.empty();
            Endpoint.Shared shared = new Endpoint.Shared(options, tls, key, needed, loop, lookups);
            for (String name : options.endpoints()) {
                probes.add(new Probe(this, endpoints.size()));
                endpoints.add(new Endpoint(name, shared));
            }
        } catch (BadOptions bad) {
            close();
            throw bad;
        }
    }

    private ThreadFactory daemon(String name) {
        return task -> {
            Thread thread = new Thread(task, name);
            thread.setDaemon(true);
            threads.add(thread);
            return thread;
        };
    }

    ClientOptions options() {
        return options;
    }

    Endpoint endpoint(int index) {
        return endpoints.get(index);
    }

    /** Makes the record of the key for a call or a stream. */
    KeyRetry keyRetry() {
        return new KeyRetry(key, endpoints.size());
    }

    /** The index of the endpoint that answered last. */
    int preferred() {
        return preferred;
    }

    /** Records that an endpoint has answered. */
    void prefer(int index) {
        preferred = index;
    }

    /** Lets later calls start at another endpoint than this one, which does not respond. */
    void avoid(int index) {
        if (preferred == index) {
            preferred = (index + 1) % endpoints.size();
        }
    }

    /** The probe that all watches and waiting calls of an endpoint share. */
    Probe probe(int index) {
        return probes.get(index);
    }

    /**
     * Searches for a current agent in place of the stale one of a route, for up to {@code timeout} nanoseconds. Moves
     * the route there, and calls {@code then} with whether there is one. Used only in the client's thread.
     *
     * @return the search; after it is cancelled, it changes and calls nothing
     */
    Future<?> search(Route route, long timeout, Consumer<Boolean> then) {
        CompletableFuture<OptionalInt> search = Probe.findCurrent(probes, route.index(), timeout);
        // A task of its own, so that the caller has the future before anything is called.
        CompletableFuture<Void> pending = new CompletableFuture<>();
        search.thenAccept(found -> execute(() -> {
            if (pending.complete(null)) {
                found.ifPresent(this::prefer);
                found.ifPresent(route::moveTo);
                then.accept(found.isPresent());
            }
        }));
        return pending;
    }

    /** Runs a task in the client's thread. Returns false if the client is closed. */
    boolean execute(Runnable task) {
        try {
            loop.execute(task);
            return true;
        } catch (RejectedExecutionException over) {
            return false;
        }
    }

    /** Runs a task in the client's thread after a time in nanoseconds. */
    ScheduledFuture<?> schedule(Runnable task, long nanos) {
        return loop.schedule(task, nanos, TimeUnit.NANOSECONDS);
    }

    /**
     * Adds an activity, and starts it in the client's thread.
     *
     * @param start the first task
     */
    void add(Part part, Runnable start) {
        parts.add(part);
        boolean begun = execute(() -> {
            if (closed) {
                part.stop();
            } else {
                start.run();
            }
        });
        if (!begun) {
            part.stop();
        }
    }

    /** Removes an activity that has ended. */
    void remove(Part part) {
        parts.remove(part);
    }

    /** Makes a call at one endpoint after the other, until one answers or the time is over. */
    <T> CompletableFuture<T> call(
            Function<Stubs, ListenableFuture<T>> invoke, Duration limit, boolean share, boolean repeat) {
        Plan plan = new Plan(options, preferred, limit, share, repeat);
        return new Call<>(this, plan, inContext(invoke), false).start();
    }

    /** Wraps a call so that it runs in the context of the current thread. */
    <R> Function<Stubs, R> inContext(Function<Stubs, R> invoke) {
        return inContext(options.context().get(), invoke);
    }

    /** Wraps a call so that it runs in a context that {@link ClientOptions#context} returned. */
    static <R> Function<Stubs, R> inContext(Executor context, Function<Stubs, R> invoke) {
        return stubs -> {
            FutureTask<R> made = new FutureTask<>(() -> invoke.apply(stubs));
            context.execute(made);
            if (!made.isDone()) {
                throw new IllegalStateException("what ClientOptions.context returns must run a task at once");
            }
            return Futures.now(made);
        };
    }

    /** Makes a call that is safe to repeat and does not wait for other sessions. */
    <T> CompletableFuture<T> ask(Function<Stubs, ListenableFuture<T>> invoke) {
        return call(invoke, options.callTimeout(), true, true);
    }

    /** Makes a call that is safe to repeat and waits for other sessions. Without {@code timeout}, it has no limit. */
    <T> CompletableFuture<T> await(Function<Stubs, ListenableFuture<T>> invoke, Duration timeout) {
        Plan plan = new Plan(options, preferred, timeout, false, true);
        return new Call<>(this, plan, inContext(invoke), true).start();
    }

    /**
     * Repeats a release until an agent accepts or refuses it. Its attempts have no age: the cluster must execute it
     * however late it comes, and then knows its id, so that an attempt that is delayed has no effect.
     */
    <T> CompletableFuture<T> insist(Function<Stubs, ListenableFuture<T>> invoke) {
        Plan plan = new Plan(options, preferred, INSIST);
        return new Call<T>(this, plan, stubs -> invoke.apply(stubs.withoutAge()), false).start();
    }

    /** Closes all connections, and ends all calls. Returns when all threads have ended. */
    void close() {
        closed = true;
        execute(() -> parts.forEach(Part::stop));
        List<ManagedChannel> channels = new ArrayList<>();
        endpoints.forEach(endpoint -> channels.addAll(endpoint.shutdown()));
        lookups.shutdownNow();
        try {
            for (ManagedChannel channel : channels) {
                channel.awaitTermination(LIMIT_SECONDS, TimeUnit.SECONDS);
            }
            loop.shutdownGracefully(0, LIMIT_SECONDS, TimeUnit.SECONDS);
            for (Thread thread : Set.copyOf(threads)) {
                thread.join(TimeUnit.SECONDS.toMillis(LIMIT_SECONDS));
            }
        } catch (InterruptedException hurry) {
            Thread.currentThread().interrupt();
            loop.shutdownGracefully(0, LIMIT_SECONDS, TimeUnit.SECONDS);
        }
    }

    /** The attempts of one call. */
    private static final class Call<T> implements Part {
        private final Pool pool;
        private final Plan plan;
        private final Function<Stubs, ListenableFuture<T>> invoke;
        private final boolean waits;
        private final KeyRetry retry;
        private final Uncertainty uncertainty = new Uncertainty();
        private final CompletableFuture<T> result = new Futures.OfCall<>(uncertainty);
        private Future<?> pending;
        private Future<?> look = CompletableFuture.completedFuture(null);
        private Future<?> search = CompletableFuture.completedFuture(null);

        /** Starts a call. If it {@code waits} for other sessions, the SDK probes its agent meanwhile. */
        Call(Pool pool, Plan plan, Function<Stubs, ListenableFuture<T>> invoke, boolean waits) {
            this.pool = pool;
            this.plan = plan;
            this.invoke = invoke;
            this.waits = waits;
            this.retry = pool.keyRetry();
        }

        CompletableFuture<T> start() {
            result.whenComplete((answer, error) -> pool.execute(this::end));
            pool.add(this, this::step);
            return result;
        }

        @Override
        public void stop() {
            fail(new Closed());
        }

        private void fail(QuorateException error) {
            result.completeExceptionally(uncertainty.judge(error));
        }

        private void end() {
            pool.remove(this);
            look.cancel(false);
            search.cancel(false);
            if (pending != null) {
                pending.cancel(true);
            }
        }

        private void step() {
            if (result.isDone()) {
                return;
            }
            try {
                Plan.Attempt attempt = plan.step();
                if (attempt.pause() > 0) {
                    pending = pool.schedule(() -> attempt(attempt), attempt.pause());
                } else {
                    attempt(attempt);
                }
            } catch (QuorateException failed) {
                fail(failed);
            }
        }

        private void attempt(Plan.Attempt attempt) {
            // A thread that cancels the call and then judges its outcome sees the whole attempt, or prevents it.
            synchronized (uncertainty) {
                if (!result.isDone()) {
                    send(attempt, uncertainty.begin());
                }
            }
        }

        private void send(Plan.Attempt attempt, Delivery delivery) {
            Endpoint endpoint = pool.endpoint(attempt.index());
            retry.begin();
            try {
                Channel channel = ClientInterceptors.intercept(endpoint.ready(attempt.requireQuorum()), delivery);
                ListenableFuture<T> asked =
                        invoke.apply(new Stubs(endpoint.name(), channel, attempt.timeout(), uncertainty.age()));
                pending = asked;
                asked.addListener(() -> answered(attempt.index(), asked, delivery), pool.loop);
                if (waits) {
                    // The error of a call with a short timeout also says whether its agent responded.
                    long after = Math.min(Probe.PACE, attempt.timeout() / 3);
                    look = pool.probe(attempt.index()).listen(after, state -> probed(attempt.index(), asked, state));
                }
            } catch (RuntimeException | LinkageError failed) {
                result.completeExceptionally(failed);
            }
        }

        /** Moves on to the next agent if this one does not respond, and to a current agent if it is stale. */
        private void probed(int index, Future<T> asked, Probe.State state) {
            if (asked.isDone()) {
                return;
            }
            plan.heard(state != Probe.State.SILENT);
            if (state == Probe.State.STALE) {
                leaveStale(index, asked);
            } else if (state == Probe.State.SILENT) {
                pending = null;
                asked.cancel(true);
                look.cancel(false);
                failed(index, Failure.silence(pool.endpoint(index).name()));
            }
        }

        /** Moves a call that has fallen back, if another agent is current. */
        private void leaveStale(int index, Future<T> asked) {
            if (search.isDone() && plan.route().sawStale(System.nanoTime())) {
                search = pool.search(plan.route(), Route.SEARCH, found -> {
                    if (found) {
                        pending = null;
                        asked.cancel(true);
                        look.cancel(false);
                        uncertainty.failed(Failure.silence(pool.endpoint(index).name()));
                        step();
                    }
                });
            }
        }

        private void answered(int index, ListenableFuture<T> asked, Delivery delivery) {
            if (pending != asked) {
                return;
            }
            look.cancel(false);
            search.cancel(false);
            try {
                T answer = Futures.now(asked);
                pool.prefer(index);
                result.complete(answer);
            } catch (StatusRuntimeException error) {
                String endpoint = pool.endpoint(index).name();
                Failure failure = new Failure(endpoint, error.getStatus(), error.getTrailers(), delivery.isUnsent());
                failed(index, retry.judge(failure));
            } catch (RuntimeException error) {
                result.completeExceptionally(error);
            }
        }

        private void failed(int index, Failure failure) {
            uncertainty.failed(failure);
            search.cancel(false);
            if (failure.isSilence() && !plan.isHeard()) {
                pool.avoid(index);
            }
            try {
                boolean searches = plan.failed(failure);
                Log.goesOn("a call", failure.tried());
                if (searches) {
                    search = pool.search(plan.route(), plan.searchTime(), found -> step());
                } else {
                    step();
                }
            } catch (Refused answer) {
                pool.prefer(index);
                fail(answer);
            } catch (QuorateException known) {
                fail(known);
            }
        }
    }
}
