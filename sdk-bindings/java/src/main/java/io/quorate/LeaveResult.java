package io.quorate;

import io.quorate.v1.AbsentParticipant;
import java.util.List;

/**
 * The result of leaving a barrier.
 *
 * @param generation the number of the generation
 * @param absent the first 16 participants whose sessions ended inside; for a caller that gave up its place, those that
 *     were missing
 */
public record LeaveResult(long generation, List<AbsentParticipant> absent) {}
