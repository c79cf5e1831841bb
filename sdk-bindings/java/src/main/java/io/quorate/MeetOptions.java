package io.quorate;

import com.google.protobuf.ByteString;
import java.util.Objects;

/**
 * Options for meeting at a barrier.
 *
 * @param value data for the other participants: at most 64 KiB, and 1 MiB for all that wait; default: empty
 * @param rankOnly whether the result omits the participants and their values; default: no
 * @param generation one more than the last generation that the caller passed; default: 0, for the current one
 */
public record MeetOptions(ByteString value, boolean rankOnly, long generation) {
    /**
     * Checks that nothing is missing.
     *
     * @param value see the component
     * @param rankOnly see the component
     * @param generation see the component
     */
    public MeetOptions {
        Objects.requireNonNull(value, "value must not be null");
    }

    /** {@return a builder with the defaults} */
    public static Builder builder() {
        return new Builder();
    }

    /** Makes {@link MeetOptions}. */
    public static final class Builder {
        private ByteString value = ByteString.EMPTY;
        private boolean rankOnly;
        private long generation;

        private Builder() {}

        /**
         * Data for the other participants.
         *
         * @param bytes the value: at most 64 KiB, and 1 MiB for all that wait
         * @return this builder
         */
        public Builder value(ByteString bytes) {
            value = bytes;
            return this;
        }

        /**
         * Omits the participants and their values from the result.
         *
         * @return this builder
         */
        public Builder rankOnly() {
            rankOnly = true;
            return this;
        }

        /**
         * The generation to pass. If all have arrived for it in the meantime, the call returns at once.
         *
         * @param number one more than the last generation that the caller passed
         * @return this builder
         */
        public Builder generation(long number) {
            generation = number;
            return this;
        }

        /** {@return the options} */
        public MeetOptions build() {
            return new MeetOptions(value, rankOnly, generation);
        }
    }
}
