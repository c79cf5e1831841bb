package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.QuorateException.BadOptions;
import io.quorate.QuorateException.ValueChanged;
import io.quorate.v1.ChangeValuesRequest;
import io.quorate.v1.ChangeValuesResponse;
import io.quorate.v1.Consistency;
import io.quorate.v1.CountValuesRequest;
import io.quorate.v1.DeleteValueRequest;
import io.quorate.v1.DeleteValuesRequest;
import io.quorate.v1.DeleteValuesResponse;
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
 * Durable values. A value belongs to no session, and stays until it is deleted or its lease ends.
 *
 * <p>A value has at most 1 MiB. A change returns when it is durable at a majority of the voters. If an attempt is
 * repeated, the change is still made once. After an error, {@link QuorateException#isOutcomeUnknown} tells whether the
 * change may have been made. All calls can throw
 * {@link QuorateException.BadRequest}, and {@link QuorateException.ClusterState} if the cluster was never formed.
 */
public final class Values {
    /** Maximum part of a period that is left for clock differences. */
    private static final Duration MOST_MARGIN = Duration.ofMinutes(1);

    private final Pool pool;
    private final Consistency consistency;

    Values(Pool pool) {
        this(pool, Consistency.CONSISTENCY_LATEST);
    }

    private Values(Pool pool, Consistency consistency) {
        this.pool = pool;
        this.consistency = consistency;
    }

    /**
     * Returns the same values with another consistency for {@code get}, {@code list}, {@code listPaths} and
     * {@code count}. By default, these have every change that any agent has confirmed.
     *
     * @param wanted with {@code CONSISTENCY_LOCAL}, the answering agent reads its own copy, which may lack confirmed
     *     changes; at a voter this also works without quorum
     * @return the values; this object stays as it is
     */
    public Values withConsistency(Consistency wanted) {
        return new Values(pool, Objects.requireNonNull(wanted, "consistency must not be null"));
    }

    /**
     * Returns one value, by default with every change that any agent has confirmed.
     *
     * @param path the path of the value
     * @return the value with its revisions; empty if it does not exist
     */
    public Optional<Value> get(String path) {
        return Futures.await(getAsync(path));
    }

    /**
     * As {@link #get(String)}, without blocking.
     *
     * @param path the path of the value
     * @return completes with the value; empty if it does not exist
     */
    public CompletableFuture<Optional<Value>> getAsync(String path) {
        return getAsync(path, 0);
    }

    /**
     * Returns one value as it was at a revision.
     *
     * @param path the path of the value
     * @param revision the revision at which to read; 0 for the current one
     * @return the value; empty if it did not exist
     * @throws QuorateException.RevisionCompacted the cluster no longer has the revision
     */
    public Optional<Value> get(String path, long revision) {
        return Futures.await(getAsync(path, revision));
    }

    /**
     * As {@link #get(String, long)}, without blocking.
     *
     * @param path the path of the value
     * @param revision the revision at which to read; 0 for the current one
     * @return completes with the value; empty if it did not exist
     */
    public CompletableFuture<Optional<Value>> getAsync(String path, long revision) {
        GetValueRequest request = GetValueRequest.newBuilder()
                .setPath(path)
                .setConsistency(consistency)
                .setRevision(revision)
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
        return Futures.outward(
                set(path, value, PutValueRequest.newBuilder(), conditions), answer -> answer.getModifiedRevision());
    }

    /**
     * As {@link #put}, for a value that expires.
     *
     * @param path the path of the value
     * @param value the value: at most 1 MiB
     * @param expiry a time to live, or a lease
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return the revision of the change, and the id of the lease
     * @throws QuorateException.LeaseNotFound the lease has ended
     */
    public PutValueResponse putExpiring(String path, ByteString value, Expiry expiry, ValueCondition... conditions) {
        return Futures.await(putExpiringAsync(path, value, expiry, conditions));
    }

    /**
     * As {@link #putExpiring(String, ByteString, Expiry, ValueCondition...)}, without blocking.
     *
     * @param path the path of the value
     * @param value the value: at most 1 MiB
     * @param expiry a time to live, or a lease
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return completes with the revision of the change, and the id of the lease
     */
    public CompletableFuture<PutValueResponse> putExpiringAsync(
            String path, ByteString value, Expiry expiry, ValueCondition... conditions) {
        return Futures.outward(set(path, value, expiry.newRequest(), conditions), answer -> answer);
    }

    /** {@return the leases, with which several values expire together} */
    public Leases leases() {
        return new Leases(pool);
    }

    private CompletableFuture<PutValueResponse> set(
            String path, ByteString value, PutValueRequest.Builder request, ValueCondition... conditions) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(value, "value must not be null");
        request.setPath(path)
                .setValue(value)
                .addAllConditions(List.of(conditions))
                .setRequestId(Session.requestId());
        return pool.ask(stubs -> {
            stubs.requestAge().ifPresent(request::setRequestAge);
            return stubs.values().putValue(request.build());
        });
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
        DeleteValueRequest.Builder request = DeleteValueRequest.newBuilder()
                .setPath(path)
                .addAllConditions(List.of(conditions))
                .setRequestId(Session.requestId());
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.values().deleteValue(request.build());
                }),
                answer -> answer.getDeleted());
    }

    /**
     * Deletes all values with a prefix in one revision, if all conditions hold.
     *
     * @param prefix prefix of the paths; not empty
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return the revision, and how many values were deleted
     */
    public DeleteValuesResponse deletePrefix(String prefix, ValueCondition... conditions) {
        return Futures.await(deletePrefixAsync(prefix, conditions));
    }

    /**
     * As {@link #deletePrefix(String, ValueCondition...)}, without blocking.
     *
     * @param prefix prefix of the paths; not empty
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return completes with the revision, and how many values were deleted
     */
    public CompletableFuture<DeleteValuesResponse> deletePrefixAsync(String prefix, ValueCondition... conditions) {
        return deleteRangeAsync(PathRange.ofPrefix(prefix), conditions);
    }

    /**
     * As {@link #deletePrefix}, for a range.
     *
     * @param range the paths, with a prefix or both bounds
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return the revision, and how many values were deleted
     */
    public DeleteValuesResponse deleteRange(PathRange range, ValueCondition... conditions) {
        return Futures.await(deleteRangeAsync(range, conditions));
    }

    /**
     * As {@link #deleteRange(PathRange, ValueCondition...)}, without blocking.
     *
     * @param range the paths, with a prefix or both bounds
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return completes with the revision, and how many values were deleted
     */
    public CompletableFuture<DeleteValuesResponse> deleteRangeAsync(PathRange range, ValueCondition... conditions) {
        // The agent refuses an empty prefix only if there is no bound.
        if (range.prefix().isEmpty() && range.start().isEmpty() != range.end().isEmpty()) {
            throw new BadOptions("a range to delete needs a prefix or both bounds");
        }
        return deleteMany(
                DeleteValuesRequest.newBuilder()
                        .setPrefix(range.prefix())
                        .setStartPath(range.start())
                        .setEndPath(range.end()),
                conditions);
    }

    /**
     * As {@link #deletePrefix}, for all values of the cluster.
     *
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return the revision, and how many values were deleted
     */
    public DeleteValuesResponse deleteAll(ValueCondition... conditions) {
        return Futures.await(deleteAllAsync(conditions));
    }

    /**
     * As {@link #deleteAll(ValueCondition...)}, without blocking.
     *
     * @param conditions up to 128 conditions; see {@link Conditions}
     * @return completes with the revision, and how many values were deleted
     */
    public CompletableFuture<DeleteValuesResponse> deleteAllAsync(ValueCondition... conditions) {
        return deleteMany(DeleteValuesRequest.newBuilder().setAll(true), conditions);
    }

    private CompletableFuture<DeleteValuesResponse> deleteMany(
            DeleteValuesRequest.Builder request, ValueCondition... conditions) {
        request.addAllConditions(List.of(conditions)).setRequestId(Session.requestId());
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.values().deleteValues(request.build());
                }),
                answer -> answer);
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
        ChangeValuesRequest.Builder request = ChangeValuesRequest.newBuilder()
                .addAllEdits(changes.edits())
                .addAllConditions(changes.conditions())
                .setRequestId(Session.requestId());
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.values().changeValues(request.build());
                }),
                answer -> answer);
    }

    /**
     * Returns the values of all paths with a given prefix, sorted by path.
     *
     * <p>All pages show the revision of the first one. If that is compacted meanwhile, the stream throws
     * {@link QuorateException.RevisionCompacted}: start again.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> list(String prefix) {
        return list(PathRange.ofPrefix(prefix), 0);
    }

    /**
     * As {@link #list(String)}, without the bytes of the values: only their paths, revisions and times.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> listPaths(String prefix) {
        return listPaths(PathRange.ofPrefix(prefix), 0);
    }

    /**
     * As {@link #list(String)}, for a range at a revision. The stream has the errors of {@link #get(String, long)}.
     *
     * @param range the paths
     * @param revision the revision at which to read; 0 for the current one
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> list(PathRange range, long revision) {
        return list(range, revision, false);
    }

    /**
     * As {@link #list(PathRange, long)}, without the bytes of the values.
     *
     * @param range the paths
     * @param revision the revision at which to read; 0 for the current one
     * @return the values; each page is fetched when it is needed, which blocks
     */
    public Stream<Value> listPaths(PathRange range, long revision) {
        return list(range, revision, true);
    }

    private Stream<Value> list(PathRange range, long revision, boolean pathsOnly) {
        ListValuesRequest.Builder request = ListValuesRequest.newBuilder()
                .setPrefix(range.prefix())
                .setStartPath(range.start())
                .setEndPath(range.end())
                .setRevision(revision)
                .setConsistency(consistency)
                .setPathsOnly(pathsOnly)
                .setPageSize(Pages.SIZE);
        return Pages.stream(
                token -> page(request.setPageToken(token).build()),
                ListValuesResponse::getValuesList,
                ListValuesResponse::getNextPageToken);
    }

    private ListValuesResponse page(ListValuesRequest request) {
        return Futures.await(pool.ask(stubs -> stubs.values().listValues(request)));
    }

    /**
     * Counts the values of a range that the caller may see.
     *
     * @param range the paths
     * @param revision the revision at which to read; 0 for the current one
     * @return the number of values
     * @throws QuorateException.RevisionCompacted the cluster no longer has the revision
     */
    public long count(PathRange range, long revision) {
        return Futures.await(countAsync(range, revision));
    }

    /**
     * As {@link #count(PathRange, long)}, without blocking.
     *
     * @param range the paths
     * @param revision the revision at which to read; 0 for the current one
     * @return completes with the number of values
     */
    public CompletableFuture<Long> countAsync(PathRange range, long revision) {
        CountValuesRequest request = CountValuesRequest.newBuilder()
                .setPrefix(range.prefix())
                .setStartPath(range.start())
                .setEndPath(range.end())
                .setRevision(revision)
                .setConsistency(consistency)
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.values().countValues(request)), answer -> answer.getCount());
    }

    /**
     * As {@link #cache(String, Duration)}, with the timeout of calls.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the cache
     */
    public Cache<Value> cache(String prefix) {
        return cache(prefix, pool.options().callTimeout());
    }

    /**
     * Returns a local copy of the values with a prefix, which keeps itself current.
     *
     * @param prefix prefix of the paths; empty for all
     * @param timeout maximum time to wait for the first snapshot
     * @return the cache
     * @throws QuorateException.DeadlineExceeded the first snapshot did not arrive in time
     */
    public Cache<Value> cache(String prefix, Duration timeout) {
        return Futures.await(cacheAsync(prefix, timeout));
    }

    /**
     * As {@link #cache(String, Duration)}, without blocking.
     *
     * @param prefix prefix of the paths; empty for all
     * @param timeout maximum time to wait for the first snapshot
     * @return completes with the cache
     */
    public CompletableFuture<Cache<Value>> cacheAsync(String prefix, Duration timeout) {
        return Cache.open(pool, watch(prefix), new CacheTable.OfValues(), timeout);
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
        return watch(prefix, options, ValueWatchOptions.builder().build());
    }

    /**
     * Watches values, with the options that only values have.
     *
     * @param prefix prefix of the paths; empty for all
     * @param options where the watch starts, and when it gives up
     * @param selection which changes the watch sends
     * @return the watch
     */
    public Watch<WatchValuesResponse> watch(String prefix, WatchOptions options, ValueWatchOptions selection) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        ValueServiceGrpc.getWatchValuesMethod(),
                        cursor -> WatchValuesRequest.newBuilder()
                                .setPrefix(prefix)
                                .setCursor(cursor)
                                .setExact(selection.exact())
                                .setWithPrevious(selection.withPrevious())
                                .setAfterRevision(cursor.isEmpty() ? selection.afterRevision() : 0)
                                .build(),
                        WatchValuesResponse::getCursor,
                        message -> message.getHeader()),
                options,
                Batcher::ofValues);
    }

    /**
     * Returns whether this caller is the first in a period, among all callers with the same path. This is for a job
     * that several machines could do, once an hour or once a day. The value of the path gets the name of the first
     * caller, also if that call had no answer.
     *
     * <p>Periods count from 1970 in UTC, by the clock of the leader, so a late run does not cancel the next one. For
     * clocks that differ, a period begins a tenth early (30 s at most), and two runs are a tenth apart (1 min at most).
     * If the job fails, {@link #delete} the value, so that another caller can do the job.
     *
     * @param path the path of the value
     * @param period the length of a period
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
     * @param period the length of a period
     * @param who human-readable name of the caller
     * @return completes with whether this caller is the first
     */
    public CompletableFuture<Boolean> firstInPeriodAsync(String path, Duration period, String who) {
        ValueCondition over = Conditions.olderThan(path, leastAge(period));
        PutValueRequest.Builder request = PutValueRequest.newBuilder().setPeriod(Spans.toProto(period));
        return Futures.outward(
                set(path, ByteString.copyFromUtf8(who), request, over),
                new Futures.Outcome<PutValueResponse, Boolean>() {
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
