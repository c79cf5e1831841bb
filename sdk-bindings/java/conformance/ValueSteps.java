import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.protobuf.ByteString;
import io.quorate.Cache;
import io.quorate.Client;
import io.quorate.Conditions;
import io.quorate.Expiry;
import io.quorate.Leases;
import io.quorate.PathRange;
import io.quorate.ValueChanges;
import io.quorate.ValueWatchOptions;
import io.quorate.Values;
import io.quorate.v1.Binding;
import io.quorate.v1.ChangeValuesResponse;
import io.quorate.v1.Consistency;
import io.quorate.v1.DeleteValuesResponse;
import io.quorate.v1.PutValueResponse;
import io.quorate.v1.Value;
import io.quorate.v1.ValueCondition;
import io.quorate.v1.ValueLease;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/** The operations of the conformance driver for durable values, leases and caches. */
final class ValueSteps {
    private ValueSteps() {}

    /** A cache of either kind, with a function that returns the contents of an entry. */
    record OpenCache<E>(Cache<E> cache, Function<E, Stream<ByteString>> contents) {
        Map<String, Object> shown(JsonObject args) {
            boolean stale = cache.isStale();
            Cache.Snapshot<E> snapshot = cache.snapshot();
            List<String> paths = snapshot.entries().keySet().stream().sorted().toList();
            List<String> texts = cache.get(text(args, "path")).stream()
                    .flatMap(contents)
                    .map(ByteString::toStringUtf8)
                    .sorted()
                    .toList();
            return Map.of("paths", paths, "values", texts, "revision", snapshot.revision(), "stale", stale);
        }
    }

    static OpenCache<?> openCache(Client client, JsonObject args) {
        String prefix = text(args, "prefix");
        if (text(args, "kind").equals("names")) {
            return new OpenCache<>(
                    client.names().cache(prefix), all -> all.stream().map(Binding::getValue));
        }
        return new OpenCache<>(client.values().cache(prefix), value -> Stream.of(value.getValue()));
    }

    static ValueWatchOptions watchOptions(JsonObject args) {
        return new ValueWatchOptions(
                Driver.is(args, "exact"), Driver.is(args, "with_previous"), number(args, "after_revision"));
    }

    static Map<String, Object> put(Values values, JsonObject args, ValueCondition[] conditions) {
        if (!args.has("ttl") && !args.has("lease")) {
            return Map.of("revision", values.put(text(args, "path"), Driver.value(args), conditions), "lease", 0);
        }
        Expiry expiry = args.has("ttl")
                ? Expiry.after(Driver.seconds(args.get("ttl")))
                : Expiry.withLease(number(args, "lease"));
        PutValueResponse answer = values.putExpiring(text(args, "path"), Driver.value(args), expiry, conditions);
        return Map.of("revision", answer.getModifiedRevision(), "lease", answer.getLeaseId());
    }

    static Map<String, Object> onValues(Values values, String op, JsonObject args) {
        String path = text(args, "path");
        PathRange range = new PathRange(text(args, "prefix"), text(args, "start"), text(args, "end_before"));
        long revision = number(args, "at_revision");
        return switch (op) {
            case "delete" -> Map.of("deleted", values.delete(path));
            case "delete_prefix" -> {
                boolean all = Driver.is(args, "all") && range.equals(PathRange.ofPrefix(""));
                DeleteValuesResponse answer = all ? values.deleteAll() : values.deleteRange(range);
                yield Map.of("revision", answer.getRevision(), "deleted", answer.getDeleted());
            }
            case "value" -> {
                Values source =
                        Driver.is(args, "local") ? values.withConsistency(Consistency.CONSISTENCY_LOCAL) : values;
                yield shown(source.get(path, revision));
            }
            case "values" -> Driver.listed(values.list(range, revision).map(Value::getPath));
            case "count" -> Map.of("count", values.count(range, revision));
            case "change" -> change(values, args);
            case "first" ->
                Map.of("first", values.firstInPeriod(path, Driver.seconds(args.get("period")), text(args, "who")));
            default -> throw new IllegalArgumentException("no such step: " + op);
        };
    }

    static Map<String, Object> onLeases(Leases leases, String op, JsonObject args) {
        long id = number(args, "lease");
        return switch (op) {
            case "grant_lease" -> shown(leases.grant(Driver.seconds(args.get("ttl"))));
            case "renew_lease" -> shown(leases.renew(id));
            case "lease" -> shown(leases.get(id));
            case "revoke_lease" -> Map.of("deleted", leases.revoke(id).getDeleted());
            default -> throw new IllegalArgumentException("no such step: " + op);
        };
    }

    private static Map<String, Object> change(Values values, JsonObject args) {
        ValueChanges.Builder changes = ValueChanges.builder();
        long lease = number(args, "lease");
        map(args, "put")
                .forEach((path, value) -> changes.put(path, ByteString.copyFromUtf8(value.getAsString()), lease));
        Driver.given(args, "delete")
                .ifPresent(paths -> paths.getAsJsonArray().forEach(path -> changes.delete(path.getAsString())));
        map(args, "revisions")
                .forEach((path, revision) -> changes.onlyIf(Conditions.lastChangedAt(path, revision.getAsLong())));
        ChangeValuesResponse answer = values.change(changes.build());
        return Map.of("revision", answer.getRevision(), "changed", answer.getChanged());
    }

    private static Map<String, Object> shown(Optional<Value> found) {
        Value value = found.orElse(Value.getDefaultInstance());
        Map<String, Object> answer = Driver.shown(value);
        answer.put("lease", value.getLeaseId());
        if (found.isEmpty()) {
            answer.put("value", null);
        }
        return answer;
    }

    private static Map<String, Object> shown(ValueLease lease) {
        return Map.of(
                "lease", lease.getId(), "ttl", seconds(lease.getTtl()), "remaining", seconds(lease.getRemaining()));
    }

    private static double seconds(com.google.protobuf.Duration span) {
        return span.getSeconds() + span.getNanos() / 1e9;
    }

    private static String text(JsonObject args, String name) {
        return Driver.given(args, name).map(JsonElement::getAsString).orElse("");
    }

    private static long number(JsonObject args, String name) {
        return Driver.given(args, name).map(JsonElement::getAsLong).orElse(0L);
    }

    private static Map<String, JsonElement> map(JsonObject args, String name) {
        return Driver.given(args, name)
                .map(all -> all.getAsJsonObject().asMap())
                .orElse(Map.of());
    }
}
