//! Tests that a refused start returns a typed error, and leaves nothing behind.

use std::fs;

use quorate_processes::{AdoptOutcome, Kind, LaunchError, Moment, Program, Refusal, RightToRun, StopReason, adopt};

use crate::support::{Fixture, state};

async fn refusal(fixture: &Fixture, program: Program) -> Refusal {
    let Err(LaunchError::Refused(refusal)) = fixture.try_launch(program, RightToRun::Forever).await else {
        panic!("not refused")
    };
    assert!(matches!(adopt(&fixture.folder()).await, Ok(AdoptOutcome::Nothing)), "something is left after: {refusal}");
    refusal
}

#[tokio::test]
async fn missing_program_folder_right_or_account_is_refused() {
    let fixture = Fixture::new();
    let missing = "quorate-no-such-program".to_owned();
    let kind = Kind::Daemon { argv: vec![missing.clone()] };
    assert_eq!(refusal(&fixture, fixture.program(kind)).await, Refusal::NotFound(missing));

    let mut program = fixture.daemon("exit 0");
    program.folder = Some(fixture.file("nowhere"));
    assert_eq!(refusal(&fixture, program).await, Refusal::NoFolder(fixture.file("nowhere")));

    let late = fixture.try_launch(fixture.daemon("exit 0"), RightToRun::Until(Moment::now())).await;
    assert!(matches!(late, Err(LaunchError::Refused(Refusal::RightOver))));

    let mut program = fixture.daemon("exit 0");
    program.user = Some("quorate-nobody".into());
    assert_eq!(refusal(&fixture, program).await, Refusal::UnknownUser("quorate-nobody".into()));

    let mut program = fixture.daemon("exit 0");
    program.group = Some("quorate-nobody".into());
    assert_eq!(refusal(&fixture, program).await, Refusal::UnknownGroup("quorate-nobody".into()));
}

#[tokio::test]
async fn non_executable_file_is_refused() {
    let fixture = Fixture::new();
    let file = fixture.file("plain");
    fs::write(&file, "text").unwrap();
    let name = file.to_str().unwrap().to_owned();
    let program = fixture.program(Kind::Daemon { argv: vec![name.clone()] });
    assert_eq!(refusal(&fixture, program).await, Refusal::NotAllowed(name));
}

#[tokio::test]
async fn second_launch_in_folder_is_refused() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon("exec sleep 1000")).await;
    let second = fixture.try_launch(fixture.daemon("exec sleep 1000"), RightToRun::Forever).await;
    assert!(matches!(second, Err(LaunchError::InUse(_))));
    let pid = service.wait_for_pid().await;
    assert!(state(pid).is_some(), "the one that is there is not disturbed");
    assert_eq!(service.stop().await.why, StopReason::Stopped);
}
