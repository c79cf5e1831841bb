//! Spawns the processes of a service.

use std::{
    io::{self, PipeWriter},
    os::unix::process::CommandExt as _,
    path::Path,
    process::{Command, Stdio},
};

use crate::{
    account::Account,
    folder::Folder,
    groups::with_groups,
    launch::{Launch, RUN_VARIABLE},
    program::{LANG, PATH, Program},
    refusal::Refusal,
};

/// The settings that all processes of a service share.
pub(crate) struct Spawner {
    folder: Folder,
    account: Account,
}

impl Spawner {
    pub(crate) fn new(folder: Folder, program: &Program) -> Result<Self, Refusal> {
        let account = Account::of(program.user.as_deref(), program.group.as_deref())?;
        Ok(Self { folder, account })
    }

    pub(crate) fn folder(&self) -> &Folder {
        &self.folder
    }

    pub(crate) fn account(&self) -> &Account {
        &self.account
    }

    /// Starts a process with the given stdout and stderr. It is a child of this process, and must be reaped.
    pub(crate) fn spawn(
        &self,
        launch: &Launch,
        argv: &[String],
        (out, err): (PipeWriter, PipeWriter),
    ) -> Result<i32, Refusal> {
        let mut command = self.command(launch, argv)?;
        let child = with_groups(&self.account, || command.stdout(out).stderr(err).spawn());
        let child = child.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Refusal::NotFound(argv[0].clone()),
            io::ErrorKind::PermissionDenied => Refusal::NotAllowed(argv[0].clone()),
            _ => Refusal::System(format!("{}: {error}", argv[0])),
        })?;
        i32::try_from(child.id()).map_err(|error| Refusal::System(error.to_string()))
    }

    /// Builds the command for a process, with its own process group. Does not set stdout and stderr.
    pub(crate) fn command(&self, launch: &Launch, argv: &[String]) -> Result<Command, Refusal> {
        let [program, arguments @ ..] = argv else { return Err(Refusal::Invalid("a program has no name".into())) };
        let working_dir = launch.program.folder.as_deref().unwrap_or(Path::new("/"));
        if !working_dir.is_dir() {
            return Err(Refusal::NoFolder(working_dir.to_owned()));
        }
        let mut command = Command::new(program);
        command.args(arguments).current_dir(working_dir).process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        self.set_environment(&mut command, launch);
        self.account.apply(&mut command);
        Ok(command)
    }

    fn set_environment(&self, command: &mut Command, launch: &Launch) {
        command.env_clear();
        let environment = &launch.program.environment;
        if environment.base {
            command.env("PATH", PATH).env("LANG", LANG);
            command.env("HOME", self.account.home.as_deref().unwrap_or(Path::new("/")));
        }
        command.envs(&environment.variables);
        command.env(RUN_VARIABLE, launch.run.to_string()).env("NOTIFY_SOCKET", self.folder.notify_socket());
        if let Some(interval) = launch.program.watchdog {
            command.env("WATCHDOG_USEC", interval.as_micros().to_string());
        }
    }
}
