//! The Rust driver's steps at barriers.

use quorate::{Session, v1};
use serde_json::{Value, json};

use crate::{Args, Failure, flag, number, seconds, text, with_timeout};

pub async fn run(op: &str, args: &Args, session: &Session, path: String) -> Result<Value, Failure> {
    if op.starts_with("leave") {
        let left = with_timeout(args, session.leave_barrier(&path)).await?;
        return Ok(json!({"generation": left.generation, "absent": absent(&left.absent)}));
    }
    let request = v1::EnterBarrierRequest {
        path,
        plan: Some(plan(args)),
        participant: text(args, "participant"),
        generation: number(args, "generation").unwrap_or_default(),
        value: text(args, "value").into(),
        with_participants: op == "meet" && !flag(args, "rank_only"),
        ..<_>::default()
    };
    let entered = with_timeout(args, session.enter_barrier_with(request)).await?;
    let result = entered.result.unwrap_or_default();
    let (names, values): (Vec<_>, Vec<_>) =
        result.participants.iter().map(|other| (&other.name, String::from_utf8_lossy(&other.value))).unzip();
    Ok(json!({
        "generation": entered.generation,
        "token": result.token.map(|token| [token.epoch, token.counter]),
        "rank": result.rank,
        "size": result.size,
        "names": names,
        "values": values,
        "absent": absent(&result.absent),
        "absent_total": result.absent_total,
    }))
}

fn absent(absent: &[v1::AbsentParticipant]) -> Vec<String> {
    absent.iter().map(|absent| format!("{}:{}", absent.name, absent.reason().as_str_name())).collect()
}

fn plan(args: &Args) -> v1::BarrierPlan {
    let count = |name| number(args, name).and_then(|count| u32::try_from(count).ok());
    let duration = |name| seconds(args, name).and_then(|span| span.try_into().ok());
    let rendezvous = |most| {
        let (least, last_call) = (count("least").unwrap_or_default(), duration("last_call"));
        v1::barrier_plan::Parties::Rendezvous(v1::RendezvousParties { least, most, last_call })
    };
    let departure = match text(args, "departure").as_str() {
        "wait" => v1::DeparturePolicy::Wait,
        "shrink" => v1::DeparturePolicy::Shrink,
        _ => v1::DeparturePolicy::Abort,
    };
    v1::BarrierPlan {
        parties: count("count").map(v1::barrier_plan::Parties::Count).or_else(|| count("most").map(rendezvous)),
        is_double: flag(args, "double"),
        departure: departure.into(),
        deadline: duration("deadline"),
        stays_open: flag(args, "stays_open"),
    }
}
