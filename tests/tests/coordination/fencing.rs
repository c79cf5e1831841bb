//! Tests of fencing tokens. Lock holders are paused between a read and a write to two stores. One store refuses tokens
//! lower than it has seen, and loses no write. The other ignores tokens, and loses writes.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use quorate_tests::{Cli, Plan, wait_until};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    process::Child,
};

const ROUNDS: usize = 2;

/// A counter that clients read, increment and write back.
#[derive(Debug, Default)]
struct Counter {
    value: u64,
    /// How many writes were acknowledged.
    acknowledged: u64,
    refused: u64,
    /// The greatest token seen.
    token: (u64, u64),
}

/// A counter behind a port: `get`, or `put EPOCH COUNTER VALUE`.
struct Store {
    port: u16,
    counter: Arc<Mutex<Counter>>,
}

impl Store {
    async fn start(fenced: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let counter = Arc::new(Mutex::new(Counter::default()));
        let shared = Arc::clone(&counter);
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, fenced, Arc::clone(&shared)));
            }
        });
        Self { port, counter }
    }
}

async fn serve(socket: TcpStream, fenced: bool, counter: Arc<Mutex<Counter>>) {
    let (reader, mut writer) = socket.into_split();
    let mut lines = BufReader::new(reader).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let response = {
            let mut counter = counter.lock().unwrap();
            let numbers: Vec<u64> = line.split(' ').skip(1).map(|field| field.parse().unwrap()).collect();
            match numbers[..] {
                [epoch, count, _] if fenced && (epoch, count) < counter.token => {
                    counter.refused += 1;
                    "refused\n".to_owned()
                }
                [epoch, count, value] => {
                    counter.token = counter.token.max((epoch, count));
                    counter.value = value;
                    counter.acknowledged += 1;
                    "ok\n".to_owned()
                }
                _ => format!("{}\n", counter.value),
            }
        };
        if writer.write_all(response.as_bytes()).await.is_err() {
            return;
        }
    }
}

/// A program that holds the lock, reads both counters, and writes them when the test allows it.
struct Holder {
    quorate: Child,
    /// File that appears after the read. It holds the process group, and the id of the guard process.
    read_file: PathBuf,
    /// File that allows the write.
    go_file: PathBuf,
    /// File that appears after the write.
    written_file: PathBuf,
}

impl Holder {
    fn start(cli: &Cli, folder: &Path, name: &str, stores: [&Store; 2]) -> Self {
        let file = |suffix: &str| folder.join(format!("{name}-{suffix}"));
        let (read, go, written) = (file("read"), file("go"), file("written"));
        let [fenced, unfenced] = stores.map(|store| store.port);
        let script = format!(
            "exec 3<>/dev/tcp/127.0.0.1/{fenced} 4<>/dev/tcp/127.0.0.1/{unfenced}
             echo get >&3; read -r a <&3; echo get >&4; read -r b <&4
             echo $$ $PPID >{read}.new; mv {read}.new {read}
             until [ -e {go} ]; do sleep 0.02; done
             echo put $QUORATE_EPOCH $QUORATE_COUNTER $((a + 1)) >&3; read -r _ <&3
             echo put $QUORATE_EPOCH $QUORATE_COUNTER $((b + 1)) >&4; read -r _ <&4
             echo >{written}",
            read = read.display(),
            go = go.display(),
            written = written.display(),
        );
        let quorate = cli.start(&["lock", "counter", "--ttl", "5s", "--", "bash", "-c", &script]);
        Self { quorate, read_file: read, go_file: go, written_file: written }
    }

    async fn wait_for_read(&self) {
        wait_until("it has read", async || self.read_file.exists()).await;
    }

    /// Pauses all its processes, like a paused machine. A running guard would kill the command in time.
    fn stop(&self) {
        kill_process(self.pid(), Signal::STOP).unwrap();
        kill_process(self.guard(), Signal::STOP).unwrap();
        kill_process_group(self.group(), Signal::STOP).unwrap();
    }

    /// Resumes the command, and lets it write. The processes that supervise its lock stay paused, or they would end the
    /// command first.
    async fn write(&self) {
        fs::write(&self.go_file, "").unwrap();
        kill_process_group(self.group(), Signal::CONT).unwrap();
        wait_until("it has written", async || self.written_file.exists()).await;
    }

    fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.quorate.id().unwrap()).unwrap()).unwrap()
    }

    fn group(&self) -> Pid {
        self.reported_id(0)
    }

    fn guard(&self) -> Pid {
        self.reported_id(1)
    }

    fn reported_id(&self, index: usize) -> Pid {
        let text = fs::read_to_string(&self.read_file).unwrap();
        Pid::from_raw(text.split_whitespace().nth(index).unwrap().parse().unwrap()).unwrap()
    }
}

#[tokio::test]
async fn s1_store_that_checks_tokens_loses_no_write() {
    let cluster = Plan::new(3).form_quorate().await;
    let cli = cluster.cli(&["n1", "n2", "n3"]);
    let folder = tempfile::tempdir().unwrap();
    let (fenced, unfenced) = (Store::start(true).await, Store::start(false).await);
    for round in 0..ROUNDS {
        let start = |name: &str| Holder::start(&cli, folder.path(), &format!("{round}-{name}"), [&fenced, &unfenced]);
        let mut slow = start("slow");
        slow.wait_for_read().await;
        slow.stop();
        // The paused holder's session soon expires, and the next holder gets the lock.
        let mut quick = start("quick");
        quick.wait_for_read().await;
        quick.write().await;
        assert!(quick.quorate.wait().await.unwrap().success());
        slow.write().await;
        kill_process(slow.guard(), Signal::CONT).unwrap();
        kill_process(slow.pid(), Signal::CONT).unwrap();
        let _ = slow.quorate.wait().await;
    }
    let (fenced, unfenced) = (fenced.counter.lock().unwrap(), unfenced.counter.lock().unwrap());
    println!("with tokens {fenced:?}; without {unfenced:?}");
    let rounds = ROUNDS as u64;
    assert_eq!((fenced.value, fenced.acknowledged), (rounds, rounds), "nothing that was acknowledged is lost");
    assert_eq!(fenced.refused, rounds, "whoever came too late was told so");
    assert_eq!(unfenced.acknowledged, 2 * rounds);
    assert_eq!(unfenced.value, rounds, "half of what was acknowledged is lost");
}
