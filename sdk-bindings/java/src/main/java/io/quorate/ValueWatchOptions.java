package io.quorate;

/**
 * Options that only a watch of values has.
 *
 * @param exact watches only the path that equals the prefix
 * @param withPrevious adds the previous value to each change
 * @param afterRevision without a cursor, starts with the changes after this revision; 0 starts with a snapshot
 */
public record ValueWatchOptions(boolean exact, boolean withPrevious, long afterRevision) {
    /** {@return a builder with the defaults} */
    public static Builder builder() {
        return new Builder();
    }

    /** Makes {@link ValueWatchOptions}. */
    public static final class Builder {
        private boolean exact;
        private boolean withPrevious;
        private long afterRevision;

        private Builder() {}

        /**
         * Watches only the path that equals the prefix.
         *
         * @return this builder
         */
        public Builder exact() {
            exact = true;
            return this;
        }

        /**
         * Adds the previous value to each change.
         *
         * @return this builder
         */
        public Builder withPrevious() {
            withPrevious = true;
            return this;
        }

        /**
         * Starts with the changes after a revision. The watch throws {@link QuorateException.RevisionCompacted} if the
         * cluster no longer has them.
         *
         * @param revision the last revision that the program knows
         * @return this builder
         */
        public Builder afterRevision(long revision) {
            afterRevision = revision;
            return this;
        }

        /** {@return the options} */
        public ValueWatchOptions build() {
            return new ValueWatchOptions(exact, withPrevious, afterRevision);
        }
    }
}
