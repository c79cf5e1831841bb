package io.quorate;

import java.time.Duration;
import java.util.Optional;

/**
 * Options of a watch.
 *
 * @param cursor resumes after this cursor, which may come from any agent of the cluster; default: empty, to start with
 *     a snapshot; watches without cursors ignore it
 * @param giveUpAfter throws {@link QuorateException.Unavailable} when no agent has answered for this long; default:
 *     never
 * @param withMissedViews whether watches of membership and of events also send the views with {@code missed}; default:
 *     no; other watches ignore it
 */
public record WatchOptions(String cursor, Optional<Duration> giveUpAfter, boolean withMissedViews) {
    static final WatchOptions DEFAULT = builder().build();

    /** {@return a builder with the defaults} */
    public static Builder builder() {
        return new Builder();
    }

    /** Makes {@link WatchOptions}. */
    public static final class Builder {
        private String cursor = "";
        private Optional<Duration> giveUpAfter = Optional.empty();
        private boolean withMissedViews;

        private Builder() {}

        /**
         * Resumes after a cursor.
         *
         * @param after a cursor, which may come from any agent of the cluster
         * @return this builder
         */
        public Builder cursor(String after) {
            cursor = after;
            return this;
        }

        /**
         * Throws {@link QuorateException.Unavailable} when no agent has answered for this long.
         *
         * @param span the time
         * @return this builder
         */
        public Builder giveUpAfter(Duration span) {
            giveUpAfter = Optional.of(span);
            return this;
        }

        /**
         * Also sends the views with {@code missed}, such as those of the other side of a partition. They are history,
         * and no change of the members.
         *
         * @return this builder
         */
        public Builder withMissedViews() {
            withMissedViews = true;
            return this;
        }

        /** {@return the options} */
        public WatchOptions build() {
            return new WatchOptions(cursor, giveUpAfter, withMissedViews);
        }
    }
}
