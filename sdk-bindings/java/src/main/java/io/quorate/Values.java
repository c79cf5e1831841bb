package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.QuorateException.ValueChanged;
import io.quorate.v1.ChangeValuesRequest;
import io.quorate.v1.ChangeValuesResponse;
import io.quorate.v1.Consistency;
import io.quorate.v1.DeleteValueRequest;
import io.quorate.v1.GetValueRequest;
import io.quorate.v1.ListValuesRequest;
import io.quorate.v1.ListValuesResponse;
import io.quorate.v1.PutValueRequest;
import io.quorate.v1.PutValueResponse;
import io.quorate.v1.Value;
import io.quorate.v1.ValueCondition;
import io.quorate.v1.ValueServiceGrpc;
import io.quorate.v1.WatchValuesRequest;
import io.quorate.v1.WatchValuesResponse;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Durable values. A value belongs to no session, and stays until it is deleted.
 *
 * <p>A value has at most 1 MiB. A change returns when it is durable at a majority of the voters. If an attempt is
 * repeated, the change is still made once. After {@link QuorateException.DeadlineExceeded} or
 * {@link QuorateException.Unavailable}, such as without quorum, the change may have been made. All calls can throw
 * {@link QuorateException.BadRequest}, and {@link QuorateException.ClusterState} if the cluster was never formed.
 */
public final class Values {
    /** Maximum part of a period that is left for clock differences. */
    private static final Duration MOST_MARGIN = Duration.ofMinutes(1);

    private final Pool pool;

    Values(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns one value, with every change that any agent has confirmed.
     *
     * @param path the path of the value
     * @return the value with its revisions; empty if it does not exist
     */
    public Optional<Value> get(String path) {
        return Futures.await(getAsync(path));
    }

    /**
     * As {@link #get}, without blocking.
     *
     * @param path the path of the value
     * @return completes with the value; empty if it does not exist
     */
    public CompletableFuture<Optional<Value>> getAsync(String path) {
        GetValueRequest request = GetValueRequest.newBuilder()
                .setPath(path)
                .setConsistency(Consistency.CONSISTENCY_LATEST)
                .build();
        return Futures.outward(
                pool.ask(stubs -> stubs.values().getValue(request)),
                answer -> answer.hasValue() ? Optional.of(answer.getValue()) : Optional.empty());
    }

    /**
     * Sets a value if all conditions hold.
     *
     * @param path the path of the value
     * @param value the value: at most 1 MiB
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return the revision of the change
     * @throws QuorateException.ValueChanged a condition on a value does not hold
     * @throws QuorateException.NameNotHeld the lock, election or name of a condition is not held with its token
     * @throws QuorateException.LimitReached the cluster stores too many values, or too much in total
     */
    public long put(String path, ByteString value, ValueCondition... conditions) {
        return Futures.await(putAsync(path, value, conditions));
    }

    /**
     * As {@link #put}, without blocking.
     *
     * @param path the path of the value
     * @param value the value: at most 1 MiB
     * @param conditions up to 128 conditions
     * @return completes with the revision of the change
     */
    public CompletableFuture<Long> putAsync(String path, ByteString value, ValueCondition... conditions) {
        return Futures.outward(set(path, value, conditions), answer -> answer.getModifiedRevision());
    }

    private CompletableFuture<PutValueResponse> set(String path, ByteString value, ValueCondition... conditions) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(value, "value must not be null");
        PutValueRequest request = PutValueRequest.newBuilder()
                .setPath(path)
                .setValue(value)
                .addAllConditions(List.of(conditions))
                .setRequestId(Session.requestId())
                .build();
        return pool.ask(stubs -> stubs.values().putValue(request));
    }

    /**
     * Deletes a value if all conditions hold.
     *
     * @param path the path of the value
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return whether the value existed
     * @throws QuorateException.ValueChanged a condition on a value does not hold
     * @throws QuorateException.NameNotHeld the lock, election or name of a condition is not held with its token
     */
    public boolean delete(String path, ValueCondition... conditions) {
        return Futures.await(deleteAsync(path, conditions));
    }

    /**
     * As {@link #delete}, without blocking.
     *
     * @param path the path of the value
     * @param conditions up to 128 conditions
     * @return completes with whether the value existed
     */
    public CompletableFuture<Boolean> deleteAsync(String path, ValueCondition... conditions) {
        Objects.requireNonNull(path, "path must not be null");
        DeleteValueRequest request = DeleteValueRequest.newBuilder()
                .setPath(path)
                .addAllConditions(List.of(conditions))
                .setRequestId(Session.requestId())
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.values().deleteValue(request)), answer -> answer.getDeleted());
    }

    /**
     * Sets and deletes several values. Makes all changes if all conditions hold, and otherwise none.
     *
     * @param changes the changes and the conditions
     * @return the revision of the change, and how many values were set or deleted
     * @throws QuorateException.ValueChanged a condition on a value does not hold
     * @throws QuorateException.NameNotHeld the lock, election or name of a condition is not held with its token
     * @throws QuorateException.LimitReached the cluster stores too many values, or too much in total
     */
    public ChangeValuesResponse change(ValueChanges changes) {
        return Futures.await(changeAsync(changes));
    }

    /**
     * As {@link #change}, without blocking.
     *
     * @param changes the changes and the conditions
     * @return completes with the revision of the change, and how many values were set or deleted
     */
    public CompletableFuture<ChangeValuesResponse> changeAsync(ValueChanges changes) {
        ChangeValuesRequest request = ChangeValuesRequest.newBuilder()
                .addAllEdits(changes.edits())
                .addAllConditions(changes.conditions())
                .setRequestId(Session.requestId())
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.values().changeValues(request)), answer -> answer);
    }

    /**
     * Returns the values of all paths with a given prefix, sorted by path.
     *
     * <p>Each page shows the state at the time of its request. Use {@link #watch(String)} for one consistent state and
     * all later changes.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> list(String prefix) {
        return list(prefix, false);
    }

    /**
     * As {@link #list}, without the bytes of the values: only their paths, revisions and times.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> listPaths(String prefix) {
        return list(prefix, true);
    }

    private Stream<Value> list(String prefix, boolean pathsOnly) {
        return Pages.stream(
                token -> page(prefix, pathsOnly, token),
                ListValuesResponse::getValuesList,
                ListValuesResponse::getNextPageToken);
    }

    private ListValuesResponse page(String prefix, boolean pathsOnly, String token) {
        ListValuesRequest request = ListValuesRequest.newBuilder()
                .setPrefix(prefix)
                .setConsistency(Consistency.CONSISTENCY_LATEST)
                .setPathsOnly(pathsOnly)
                .setPageSize(Pages.SIZE)
                .setPageToken(token)
                .build();
        return Futures.await(pool.ask(stubs -> stubs.values().listValues(request)));
    }

    /**
     * Watches the values of all paths with a given prefix, without gaps.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the watch
     */
    public Watch<WatchValuesResponse> watch(String prefix) {
        return watch(prefix, WatchOptions.DEFAULT);
    }

    /**
     * Watches the values of all paths with a given prefix, without gaps.
     *
     * @param prefix prefix of the paths; empty for all
     * @param options where the watch starts, and when it gives up
     * @return the watch
     */
    public Watch<WatchValuesResponse> watch(String prefix, WatchOptions options) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        ValueServiceGrpc.getWatchValuesMethod(),
                        cursor -> WatchValuesRequest.newBuilder()
                                .setPrefix(prefix)
                                .setCursor(cursor)
                                .build(),
                        WatchValuesResponse::getCursor,
                        message -> message.getHeader()),
                options);
    }

    /**
     * Returns whether this caller is the first in a period, among all callers with the same path. This is for a job
     * that several machines could do, once an hour or once a day. The value of the path gets the name of the first
     * caller, also if that call had no answer.
     *
     * <p>A tenth of the period, at most 1 min, is left for clock differences. If the job fails, {@link #delete} the
     * value, so that another caller can do the job.
     *
     * @param path the path of the value
     * @param period how long later callers are not the first
     * @param who human-readable name of the caller
     * @return whether this caller is the first
     * @throws QuorateException.LimitReached the cluster stores too many values, or too much in total
     */
    public boolean firstInPeriod(String path, Duration period, String who) {
        return Futures.await(firstInPeriodAsync(path, period, who));
    }

    /**
     * As {@link #firstInPeriod}, without blocking.
     *
     * @param path the path of the value
     * @param period how long later callers are not the first
     * @param who human-readable name of the caller
     * @return completes with whether this caller is the first
     */
    public CompletableFuture<Boolean> firstInPeriodAsync(String path, Duration period, String who) {
        ValueCondition over = Conditions.olderThan(path, leastAge(period));
        return Futures.outward(
                set(path, ByteString.copyFromUtf8(who), over), new Futures.Outcome<PutValueResponse, Boolean>() {
                    @Override
                    public Boolean answered(PutValueResponse answer) {
                        return true;
                    }

                    @Override
                    public Optional<Boolean> failed(Throwable error) {
                        return error instanceof ValueChanged ? Optional.of(false) : Optional.empty();
                    }
                });
    }

    /** The minimum age of the value from the period before. */
    static Duration leastAge(Duration period) {
        Duration margin = period.dividedBy(10);
        return period.minus(margin.compareTo(MOST_MARGIN) < 0 ? margin : MOST_MARGIN);
    }
}
