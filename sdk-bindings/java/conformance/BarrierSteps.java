import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.protobuf.ByteString;
import io.quorate.Barrier;
import io.quorate.BarrierResult;
import io.quorate.LeaveResult;
import io.quorate.MeetOptions;
import io.quorate.v1.AbsenceReason;
import io.quorate.v1.AbsentParticipant;
import io.quorate.v1.BarrierParticipant;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The steps of a participant of a barrier. */
final class BarrierSteps {
    private BarrierSteps() {}

    static Map<String, Object> carryOut(Barrier barrier, String op, JsonObject args) {
        Duration timeout = Driver.timeout(args);
        long generation =
                Driver.given(args, "generation").map(JsonElement::getAsLong).orElse(0L);
        return switch (op) {
            case "enter" -> Map.of("generation", barrier.enter(timeout, generation));
            case "meet" ->
                shown(barrier.meet(
                        timeout, new MeetOptions(Driver.value(args), Driver.is(args, "rank_only"), generation)));
            case "leave" -> Map.of("generation", barrier.leave(timeout));
            case "leave_with_result" -> shown(barrier.leaveWithResult(timeout));
            case "abort" -> Map.of("generation", barrier.abort(Driver.text(args, "reason")));
            default -> throw new IllegalArgumentException("no such step: " + op);
        };
    }

    private static Map<String, Object> shown(BarrierResult met) {
        Map<String, Object> shown = new HashMap<>();
        shown.put("generation", met.generation());
        shown.put("token", List.of(met.token().epoch(), met.token().counter()));
        shown.put("rank", met.rank().isPresent() ? met.rank().getAsInt() : null);
        shown.put("size", met.size());
        shown.put(
                "names",
                met.participants().stream().map(BarrierParticipant::getName).toList());
        shown.put("values", met.values().stream().map(ByteString::toStringUtf8).toList());
        shown.put("absent", met.absent().stream().map(BarrierSteps::shown).toList());
        shown.put("absent_total", met.absentTotal());
        return shown;
    }

    private static Map<String, Object> shown(LeaveResult left) {
        return Map.of(
                "generation",
                left.generation(),
                "absent",
                left.absent().stream().map(BarrierSteps::shown).toList());
    }

    private static String shown(AbsentParticipant one) {
        return one.getName() + ":"
                + (one.getReason() == AbsenceReason.UNRECOGNIZED ? one.getReasonValue() : one.getReason());
    }
}
