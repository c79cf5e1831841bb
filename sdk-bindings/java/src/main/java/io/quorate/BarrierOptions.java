package io.quorate;

import io.quorate.v1.BarrierPlan;
import io.quorate.v1.DeparturePolicy;
import io.quorate.v1.GroupParties;
import io.quorate.v1.MemberParties;
import io.quorate.v1.RendezvousParties;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;

/** Settings of a barrier. All participants must give the same settings. */
public final class BarrierOptions {
    private final BarrierPlan plan;
    private final boolean keepPlace;
    private final String participant;

    private BarrierOptions(BarrierPlan plan, boolean keepPlace, String participant) {
        this.plan = plan;
        this.keepPlace = keepPlace;
        this.participant = participant;
    }

    /**
     * Waits for a number of sessions. Further ones wait for the next generation.
     *
     * @param sessions the number
     * @return a builder
     */
    public static Builder count(int sessions) {
        return new Builder(BarrierPlan.newBuilder().setCount(sessions));
    }

    /**
     * Waits for one session through each member of the view that has these labels.
     *
     * @param labels the labels; none for all members
     * @return a builder
     */
    public static Builder members(Map<String, String> labels) {
        MemberParties.Builder members = MemberParties.newBuilder().putAllLabels(labels);
        return new Builder(BarrierPlan.newBuilder().setMembers(members));
    }

    /**
     * Waits for all sessions of a group.
     *
     * @param name the group
     * @param least the minimum number of sessions in the group
     * @return a builder
     */
    public static Builder group(String name, int least) {
        GroupParties.Builder group = GroupParties.newBuilder().setName(name).setLeast(least);
        return new Builder(BarrierPlan.newBuilder().setGroup(group));
    }

    /**
     * As {@link #rendezvous(int, int, Duration)}, without a last call.
     *
     * @param least the minimum number of participants, 1 or more
     * @param most the maximum number of participants; further ones wait as spares
     * @return a builder
     */
    public static Builder rendezvous(int least, int most) {
        return rendezvous(least, most, Duration.ZERO);
    }

    /**
     * Waits for a number of sessions that may change. Each generation waits for the participants of the last one whose
     * sessions live, and takes in newcomers.
     *
     * @param least the minimum number of participants, 1 or more
     * @param most the maximum number of participants; further ones wait as spares
     * @param lastCall how long to wait for further arrivals once {@code least} are there; applies to the first
     *     generation, and after the loss of a participant
     * @return a builder
     */
    public static Builder rendezvous(int least, int most, Duration lastCall) {
        RendezvousParties.Builder parties =
                RendezvousParties.newBuilder().setLeast(least).setMost(most);
        if (!lastCall.isZero()) {
            parties.setLastCall(Spans.toProto(lastCall));
        }
        return new Builder(BarrierPlan.newBuilder().setRendezvous(parties));
    }

    /** {@return the settings, as the type of the schema} */
    public BarrierPlan toProto() {
        return plan;
    }

    /**
     * {@return whether the session stays at the barrier when a call gives up waiting; may differ between participants}
     */
    public boolean keepPlace() {
        return keepPlace;
    }

    /** {@return the name of the caller that outlives its session; empty for none; differs between participants} */
    public String participant() {
        return participant;
    }

    /** Makes {@link BarrierOptions}. */
    public static final class Builder {
        private final BarrierPlan.Builder plan;
        private boolean keepPlace;
        private String participant = "";

        private Builder(BarrierPlan.Builder plan) {
            this.plan = plan.setDeparture(DeparturePolicy.DEPARTURE_POLICY_ABORT);
        }

        /**
         * The participants also wait for each other when they leave.
         *
         * @return this builder
         */
        public Builder doubled() {
            plan.setIsDouble(true);
            return this;
        }

        /**
         * What happens if the session of a participant ends while it waits, or while it is inside a double barrier. A rendezvous ignores it, and goes on. Default: the generation is broken.
         *
         * @param policy what happens
         * @return this builder
         */
        public Builder departure(DeparturePolicy policy) {
            plan.setDeparture(policy);
            return this;
        }

        /**
         * Maximum duration of a generation, from the first arrival to the last. Default: no limit.
         *
         * @param span the duration
         * @return this builder
         */
        public Builder deadline(Duration span) {
            plan.setDeadline(Spans.toProto(span));
            return this;
        }

        /**
         * Keeps the barrier open after all participants have arrived. Sessions that enter later pass at once, until
         * {@link Barrier#abort} closes the barrier or a majority of the voters restarts. Not allowed with
         * {@link #doubled}.
         *
         * @return this builder
         */
        public Builder staysOpen() {
            plan.setStaysOpen(true);
            return this;
        }

        /**
         * A name of the caller that outlives its session, such as {@code worker-3}. After a restart, the worker takes
         * over the place of its earlier session. So the restart does not break the barrier, and the worker is not
         * counted twice. Default: none.
         *
         * @param name the name: at most 128 bytes, unique among the participants
         * @return this builder
         */
        public Builder participant(String name) {
            participant = Objects.requireNonNull(name, "name must not be null");
            return this;
        }

        /**
         * Keeps the session at the barrier when a call gives up waiting, so that others can pass it. The same call then
         * continues to wait, and {@link Barrier#leave()} leaves the barrier.
         *
         * @return this builder
         */
        public Builder keepPlace() {
            keepPlace = true;
            return this;
        }

        /** {@return the options} */
        public BarrierOptions build() {
            return new BarrierOptions(plan.build(), keepPlace, participant);
        }
    }
}
