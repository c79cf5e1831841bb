package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.v1.LeasedValue;
import io.quorate.v1.ValueCondition;
import io.quorate.v1.ValueEdit;
import java.util.ArrayList;
import java.util.List;

/**
 * Changes of several durable values. All changes are made, or none.
 *
 * @param edits the changes: at most 128 different paths, with 2 MiB in total
 * @param conditions up to 128 conditions
 */
public record ValueChanges(List<ValueEdit> edits, List<ValueCondition> conditions) {
    /**
     * Changes of several values.
     *
     * @param edits see the component
     * @param conditions see the component
     */
    public ValueChanges {
        edits = List.copyOf(edits);
        conditions = List.copyOf(conditions);
    }

    /** {@return a builder without any change} */
    public static Builder builder() {
        return new Builder();
    }

    /** Makes {@link ValueChanges}. */
    public static final class Builder {
        private final List<ValueEdit> edits = new ArrayList<>();
        private final List<ValueCondition> conditions = new ArrayList<>();

        private Builder() {}

        /**
         * Sets a value.
         *
         * @param path the path of the value
         * @param value the value: at most 1 MiB
         * @return this builder
         */
        public Builder put(String path, ByteString value) {
            edits.add(ValueEdit.newBuilder().setPath(path).setPut(value).build());
            return this;
        }

        /**
         * Sets a value that belongs to a lease.
         *
         * @param path the path of the value
         * @param value the value: at most 1 MiB
         * @param lease the id of the lease; 0 for none
         * @return this builder
         */
        public Builder put(String path, ByteString value, long lease) {
            if (lease == 0) {
                return put(path, value);
            }
            LeasedValue.Builder leased =
                    LeasedValue.newBuilder().setValue(value).setLeaseId(lease);
            edits.add(ValueEdit.newBuilder().setPath(path).setPutLeased(leased).build());
            return this;
        }

        /**
         * Deletes a value. A value that does not exist is no error.
         *
         * @param path the path of the value
         * @return this builder
         */
        public Builder delete(String path) {
            edits.add(ValueEdit.newBuilder().setPath(path).setDelete(true).build());
            return this;
        }

        /**
         * Adds a condition. If it does not hold, nothing is changed.
         *
         * @param condition the condition; see {@link Conditions}
         * @return this builder
         */
        public Builder onlyIf(ValueCondition condition) {
            conditions.add(condition);
            return this;
        }

        /** {@return the changes} */
        public ValueChanges build() {
            return new ValueChanges(edits, conditions);
        }
    }
}
