package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Interrupted;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/** Futures between the client's thread and the threads of its users. */
final class Futures {
    /** Runs the code of users, which may block. The client's thread must not. */
    static final Executor USERS = ForkJoinPool.commonPool();

    /** How long an interrupted thread waits for a release, in nanoseconds. */
    private static final long PATIENCE = 5_000_000_000L;

    private Futures() {}

    /** Converts the result of a call for the user. */
    interface Outcome<R, T> {
        /** Returns the result for an answer. */
        T answered(R answer);

        /** Returns a result in place of an error, or nothing to throw the error. */
        default Optional<T> failed(Throwable error) {
            return Optional.empty();
        }

        /** Called with the result if the user has cancelled the future. */
        default void unwanted(T result) {}
    }

    /** The future of a call with failover. */
    static final class OfCall<T> extends CompletableFuture<T> {
        private final Uncertainty uncertainty;

        OfCall(Uncertainty uncertainty) {
            this.uncertainty = uncertainty;
        }
    }

    private static final class Outward<T> extends CompletableFuture<T> {
        /**
         * Whether a blocking method waits for the future. It then has no continuations, which would have to run in
         * {@link #USERS}.
         */
        private volatile boolean awaited;

        private final CompletableFuture<?> inner;

        Outward(CompletableFuture<?> inner) {
            this.inner = inner;
        }
    }

    /** Makes a future for users. Its continuations run in {@link #USERS}, and cancelling it cancels the call. */
    static <R, T> CompletableFuture<T> outward(CompletableFuture<R> inner, Outcome<R, T> outcome) {
        Outward<T> outer = new Outward<>(inner);
        inner.whenComplete((answer, error) -> {
            Executor teller = outer.awaited ? Runnable::run : USERS;
            teller.execute(() -> tell(outer, answer, error, outcome));
        });
        outer.whenComplete((result, error) -> {
            if (error != null) {
                inner.cancel(false);
            }
        });
        return outer;
    }

    /** Makes a future with the result of a call, in which {@code explain} replaces a timeout. Cancelling it cancels the call. */
    static <T> CompletableFuture<T> explained(
            CompletableFuture<T> call, Function<DeadlineExceeded, CompletableFuture<DeadlineExceeded>> explain) {
        CompletableFuture<T> own =
                call instanceof OfCall<T> known ? new OfCall<>(known.uncertainty) : new CompletableFuture<>();
        call.whenComplete((answer, error) -> {
            switch (error) {
                case null -> own.complete(answer);
                case DeadlineExceeded late -> explain.apply(late).thenAccept(own::completeExceptionally);
                default -> own.completeExceptionally(error);
            }
        });
        own.whenComplete((answer, error) -> call.cancel(false));
        return own;
    }

    /** Calls a function with an answer before anybody else gets the answer. */
    static <T> ListenableFuture<T> noted(ListenableFuture<T> asked, Consumer<T> note) {
        Function<T, T> noting = answer -> {
            note.accept(answer);
            return answer;
        };
        return com.google.common.util.concurrent.Futures.transform(asked, noting::apply, Runnable::run);
    }

    /** Makes a future with the same result. Cancelling it does not cancel the other one. */
    static <T> CompletableFuture<T> relay(CompletableFuture<T> shared) {
        CompletableFuture<T> own = new CompletableFuture<>();
        shared.whenComplete((answer, error) -> {
            if (error == null) {
                own.complete(answer);
            } else {
                own.completeExceptionally(error instanceof CompletionException wrapped ? wrapped.getCause() : error);
            }
        });
        return own;
    }

    private static <R, T> void tell(CompletableFuture<T> outer, R answer, Throwable error, Outcome<R, T> outcome) {
        if (error != null) {
            outcome.failed(error).ifPresentOrElse(outer::complete, () -> outer.completeExceptionally(error));
            return;
        }
        T result;
        try {
            result = outcome.answered(answer);
        } catch (RuntimeException fault) {
            outer.completeExceptionally(fault);
            return;
        }
        if (!outer.complete(result)) {
            outcome.unwanted(result);
        }
    }

    /**
     * Makes a call that may wait in a queue, and waits for its result. If the thread is already interrupted, nothing is
     * sent: the request could reach the agent after the one that leaves the queue.
     */
    static <T> T await(Supplier<CompletableFuture<T>> call) {
        if (Thread.currentThread().isInterrupted()) {
            throw new Interrupted(new InterruptedException());
        }
        return await(call.get());
    }

    private static void awaited(CompletableFuture<?> future) {
        if (future instanceof Outward<?> outward) {
            outward.awaited = true;
        }
    }

    /** Waits for the result of a call. An interruption of the thread cancels the call. */
    static <T> T await(CompletableFuture<T> future) {
        awaited(future);
        try {
            return future.get();
        } catch (InterruptedException interrupted) {
            boolean cancelled = future.cancel(false);
            Thread.currentThread().interrupt();
            if (!cancelled) {
                return now(future);
            }
            Interrupted error = new Interrupted(interrupted);
            CompletableFuture<?> inner = future instanceof Outward<?> outward ? outward.inner : future;
            inner.cancel(false);
            throw inner instanceof OfCall<?> call ? call.uncertainty.judge(error) : error;
        } catch (ExecutionException failed) {
            throw raised(failed.getCause());
        }
    }

    /**
     * Waits for the result of a release. An interrupted thread also waits, up to 5 s, because its locks must be free.
     * It stays interrupted.
     */
    static <T> T finish(CompletableFuture<T> future) {
        awaited(future);
        if (!Thread.currentThread().isInterrupted()) {
            try {
                future.get();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            } catch (ExecutionException failed) {
                throw raised(failed.getCause());
            }
        }
        settle(future, PATIENCE);
        if (!future.isDone()) {
            throw new Interrupted(new InterruptedException()).withUnknownOutcome();
        }
        return now(future);
    }

    /** Waits up to {@code nanos} until a future is done, also if the thread is interrupted. */
    static void settle(CompletableFuture<?> future, long nanos) {
        boolean interrupted = Thread.interrupted();
        long end = System.nanoTime() + nanos;
        while (!future.isDone() && System.nanoTime() < end) {
            try {
                future.get(end - System.nanoTime(), TimeUnit.NANOSECONDS);
            } catch (InterruptedException again) {
                interrupted = true;
            } catch (ExecutionException | TimeoutException over) {
                break;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the result of a future that is done. */
    static <T> T now(Future<T> done) {
        try {
            return done.get();
        } catch (InterruptedException impossible) {
            throw new IllegalStateException(impossible);
        } catch (ExecutionException failed) {
            throw raised(failed.getCause());
        }
    }

    private static RuntimeException raised(Throwable error) {
        if (error instanceof QuorateException known) {
            // The stack trace must show the call of the user, and not the client's thread.
            known.fillInStackTrace();
            return known;
        }
        return error instanceof RuntimeException other ? other : new CompletionException(error);
    }
}
