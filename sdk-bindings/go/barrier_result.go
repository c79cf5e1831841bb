package quorate

import (
	"cmp"
	"fmt"
	"strings"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// NoRank is the [BarrierResult.Rank] of a caller that was no participant, as at a barrier that was open already.
const NoRank = -1

// maxNamed is the maximum number of participants in the text of an error.
const maxNamed = 16

// BarrierResult is the result of a generation that was passed. Only Rank differs among its participants.
type BarrierResult struct {
	// Generation is the number of the generation.
	Generation uint64
	// Token is a fencing token: higher than that of every earlier generation, also after a restart of all agents.
	Token Token
	// Rank is the rank of the caller, from 0 to Size - 1, or [NoRank]. A participant of the previous generation keeps
	// its rank if that is below Size.
	Rank int
	// Size is the number of participants.
	Size int
	// Participants are in the order of their ranks; empty with [MeetOptions.RankOnly].
	Participants []*v1.BarrierParticipant
	// Values are the values of Participants, in the same order.
	Values [][]byte
	// Absent has those that were expected, or took part in the previous generation, and are not in this one: at most
	// 1,000, or 16 with [MeetOptions.RankOnly].
	Absent []*v1.AbsentParticipant
	// AbsentTotal is the number of absent participants, also of those that Absent leaves out.
	AbsentTotal int
}

// LeaveResult is the result of leaving a barrier.
type LeaveResult struct {
	// Generation is the number of the generation that the caller left.
	Generation uint64
	// Absent has the first 16 participants whose sessions ended inside. If the caller gave up its place, it has those
	// that were missing.
	Absent []*v1.AbsentParticipant
}

func barrierResultOf(generation uint64, message *v1.BarrierResult) BarrierResult {
	result := BarrierResult{
		Generation: generation, Token: TokenOf(message.GetToken()), Rank: NoRank, Size: int(message.GetSize()),
		Participants: message.GetParticipants(), Values: make([][]byte, len(message.GetParticipants())),
		Absent: message.GetAbsent(), AbsentTotal: int(message.GetAbsentTotal()),
	}
	if message.Rank != nil {
		result.Rank = int(message.GetRank())
	}
	for rank, one := range result.Participants {
		result.Values[rank] = one.GetValue()
	}
	return result
}

// absentClause returns the end of an error's text that names absent participants; empty if there are none.
func absentClause(what string, absent []*v1.AbsentParticipant) string {
	if len(absent) == 0 {
		return ""
	}
	var names []string
	for _, one := range absent[:min(len(absent), maxNamed)] {
		name := cmp.Or(one.GetName(), one.GetNodeName(), one.GetSessionId(), "unknown")
		switch one.GetReason() {
		case v1.AbsenceReason_ABSENCE_REASON_DIED:
			name += " (died)"
		case v1.AbsenceReason_ABSENCE_REASON_LEFT:
			name += " (left)"
		}
		names = append(names, name)
	}
	clause := fmt.Sprintf("; %s: %s", what, strings.Join(names, ", "))
	if len(absent) > maxNamed {
		clause += fmt.Sprintf(" and %d more", len(absent)-maxNamed)
	}
	return clause
}
