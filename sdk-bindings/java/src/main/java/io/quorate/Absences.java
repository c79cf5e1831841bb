package io.quorate;

import io.quorate.v1.AbsentParticipant;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Texts about the participants that are missing at a barrier. */
final class Absences {
    private static final int MOST_NAMED = 8;

    private Absences() {}

    /** Returns the lead and the first of the participants, such as "worker-1, n2 (died)"; empty if there is none. */
    static String text(String lead, List<AbsentParticipant> absent) {
        String rest = absent.size() > MOST_NAMED ? " and others" : "";
        return absent.isEmpty()
                ? ""
                : absent.stream().limit(MOST_NAMED).map(Absences::text).collect(Collectors.joining(", ", lead, rest));
    }

    private static String text(AbsentParticipant one) {
        String name = Stream.of(one.getName(), one.getNodeName())
                .filter(known -> !known.isEmpty())
                .findFirst()
                .orElse(one.getSessionId());
        return switch (one.getReason()) {
            case ABSENCE_REASON_DIED -> name + " (died)";
            case ABSENCE_REASON_LEFT -> name + " (left)";
            case ABSENCE_REASON_ABORTED -> name + " (aborted)";
            default -> name;
        };
    }
}
