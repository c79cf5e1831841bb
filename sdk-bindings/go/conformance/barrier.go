package main

import (
	"fmt"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// barrier is a barrier of the scenario, with its settings.
type barrier struct {
	plan    string
	barrier *quorate.Barrier
}

func (d *driver) barrierOf(session *quorate.Session, key at, s step) *quorate.Barrier {
	departures := map[string]v1.DeparturePolicy{"wait": quorate.Wait, "shrink": quorate.Shrink}
	plan := quorate.BarrierPlan{
		Double: s.Double, Departure: departures[s.Departure], Deadline: s.Deadline.span(), StaysOpen: s.StaysOpen,
	}
	given, rest, least := "", fmt.Sprint(plan), uint32(1)
	if s.Least != nil {
		least = *s.Least
	}
	switch {
	case s.Most != nil:
		plan.Parties = quorate.Rendezvous(least, *s.Most, s.LastCall.span())
		given = fmt.Sprint("rendezvous ", least, *s.Most, s.LastCall, rest)
	case s.Count != nil:
		plan.Parties = quorate.Count(*s.Count)
		given = fmt.Sprint("count ", *s.Count, rest)
	case s.Members != nil:
		plan.Parties = quorate.Members(s.Members)
		given = fmt.Sprint("members ", s.Members, rest)
	case s.Group != "":
		plan.Parties = quorate.Group(s.Group, least)
		given = fmt.Sprint("group ", s.Group, least, rest)
	}
	known := found(d, d.barriers, key)
	if known.barrier == nil || given != "" && given != known.plan {
		known = barrier{given, session.Barrier(s.Path, plan)}
		put(d, d.barriers, key, known)
	}
	return known.barrier
}

// meetingShown is the answer for the result of a generation.
func meetingShown(met quorate.BarrierResult) result {
	names, values, rank := []string{}, []string{}, any(nil)
	for index, one := range met.Participants {
		names, values = append(names, one.GetName()), append(values, string(met.Values[index]))
	}
	if met.Rank != quorate.NoRank {
		rank = met.Rank
	}
	return result{
		"generation": met.Generation, "token": shown(met.Token), "rank": rank, "size": met.Size,
		"names": names, "values": values, "absent": absentShown(met.Absent), "absent_total": met.AbsentTotal,
	}
}

// absentShown returns absent participants as NAME:REASON.
func absentShown(absent []*v1.AbsentParticipant) []string {
	texts := []string{}
	for _, one := range absent {
		texts = append(texts, one.GetName()+":"+one.GetReason().String())
	}
	return texts
}
