package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.v1.AbsentParticipant;
import io.quorate.v1.BarrierParticipant;
import java.util.List;
import java.util.OptionalInt;

/**
 * The result of a generation that was passed. Only the rank differs among its participants.
 *
 * @param generation the number of the generation
 * @param token a fencing token, which is greater than that of every earlier generation
 * @param rank the rank of the caller, from 0 to {@code size} - 1; empty if the caller was no participant, as at a
 *     barrier that was open already. A participant of the previous generation keeps its rank if that is below
 *     {@code size}.
 * @param size the number of participants
 * @param participants the participants in the order of their ranks; empty with {@link MeetOptions#rankOnly}
 * @param absent those that were expected, or took part in the previous generation, and are not in this one: at most
 *     1,000, or 16 with {@link MeetOptions#rankOnly}
 * @param absentTotal the number of such participants
 */
public record BarrierResult(
        long generation,
        Token token,
        OptionalInt rank,
        int size,
        List<BarrierParticipant> participants,
        List<AbsentParticipant> absent,
        int absentTotal) {
    static BarrierResult of(long generation, io.quorate.v1.BarrierResult result) {
        return new BarrierResult(
                generation,
                Token.of(result.getToken()),
                result.hasRank() ? OptionalInt.of(result.getRank()) : OptionalInt.empty(),
                result.getSize(),
                result.getParticipantsList(),
                result.getAbsentList(),
                result.getAbsentTotal());
    }

    /** {@return the values of the participants in the order of their ranks; empty with {@link MeetOptions#rankOnly}} */
    public List<ByteString> values() {
        return participants.stream().map(BarrierParticipant::getValue).toList();
    }
}
