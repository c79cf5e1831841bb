package io.quorate;

import io.quorate.v1.Binding;
import io.quorate.v1.Value;
import io.quorate.v1.WatchNamesResponse;
import io.quorate.v1.WatchValuesResponse;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The entries of a {@link Cache}, and how the messages of a watch change them. */
interface CacheTable<M, E> {
    /** Applies a message. Returns whether it was a snapshot or a change. */
    boolean apply(M message);

    Set<String> paths();

    /** Returns an entry that later changes do not affect. */
    Optional<E> get(String path);

    /** Values by path. */
    final class OfValues implements CacheTable<WatchValuesResponse, Value> {
        private final Map<String, Value> values = new HashMap<>();

        @Override
        public boolean apply(WatchValuesResponse message) {
            if (message.getSnapshot().getFirst()) {
                values.clear();
            }
            switch (message.getMessageCase()) {
                case SNAPSHOT -> message.getSnapshot().getValuesList().forEach(this::put);
                case PUT -> put(message.getPut());
                case DELETED -> values.remove(message.getDeleted().getPath());
                default -> {
                    return false;
                }
            }
            return true;
        }

        @Override
        public Set<String> paths() {
            return values.keySet();
        }

        @Override
        public Optional<Value> get(String path) {
            return Optional.ofNullable(values.get(path));
        }

        private void put(Value value) {
            values.put(value.getPath(), value);
        }
    }

    /** Bindings by path and session id. */
    final class OfNames implements CacheTable<WatchNamesResponse, List<Binding>> {
        private final Map<String, Map<String, Binding>> names = new HashMap<>();

        @Override
        public boolean apply(WatchNamesResponse message) {
            if (message.getSnapshot().getFirst()) {
                names.clear();
            }
            switch (message.getMessageCase()) {
                case SNAPSHOT -> message.getSnapshot().getBindingsList().forEach(this::bind);
                case BOUND -> bind(message.getBound());
                case UNBOUND -> unbind(message.getUnbound().getBinding());
                default -> {
                    return false;
                }
            }
            return true;
        }

        @Override
        public Set<String> paths() {
            return names.keySet();
        }

        @Override
        public Optional<List<Binding>> get(String path) {
            return Optional.ofNullable(names.get(path)).map(bindings -> List.copyOf(bindings.values()));
        }

        private void bind(Binding binding) {
            names.computeIfAbsent(binding.getPath(), path -> new LinkedHashMap<>())
                    .put(binding.getSessionId(), binding);
        }

        private void unbind(Binding binding) {
            names.computeIfPresent(binding.getPath(), (path, bindings) -> {
                bindings.remove(binding.getSessionId());
                return bindings.isEmpty() ? null : bindings;
            });
        }
    }
}
