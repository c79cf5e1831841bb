//! TCP forwarder from a port of the host to an address in a network namespace.
//!
//! A socket belongs to the namespace of the thread that made it. The listener is made on the host's side; then the
//! forwarder's own thread enters the namespace for good and makes the onward connections there.

use std::{net::TcpListener, thread::JoinHandle};

use tokio::{
    io::copy_bidirectional,
    net::TcpStream,
    sync::oneshot::{Sender, channel},
};

use super::namespaces::spawn_in;

/// A running forwarder; ends when it is dropped.
#[derive(Debug)]
pub(crate) struct Forwarder {
    address: String,
    _task: NamespaceTask,
}

impl Forwarder {
    /// Starts forwarding to `target`, an address inside of `namespace`.
    pub(crate) fn start(namespace: &str, target: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        listener.set_nonblocking(true).expect("a listener can be made non-blocking");
        let address = listener.local_addr().expect("a listener has an address").to_string();
        Self { address, _task: NamespaceTask::spawn(namespace, serve(listener, target.to_owned())) }
    }

    /// Returns the address on the host that clients connect to.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }
}

async fn serve(listener: TcpListener, target: String) {
    let listener = tokio::net::TcpListener::from_std(listener).expect("a listener");
    loop {
        let Ok((mut client, _)) = listener.accept().await else { continue };
        let target = target.clone();
        tokio::spawn(async move {
            // If the target does not listen, the client's connection is closed. The client needs no more detail.
            if let Ok(mut server) = TcpStream::connect(target).await {
                // Send small writes at once. Otherwise each response would wait 40 ms for an acknowledgement.
                let _ = (client.set_nodelay(true), server.set_nodelay(true));
                let _ = copy_bidirectional(&mut client, &mut server).await;
            }
        });
    }
}

/// An asynchronous task on its own thread in a network namespace; ends when it is dropped.
#[derive(Debug)]
pub(crate) struct NamespaceTask {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl NamespaceTask {
    pub(crate) fn spawn(namespace: &str, task: impl Future<Output = ()> + Send + 'static) -> Self {
        let (stop, stopped) = channel::<()>();
        let thread = spawn_in(namespace, move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
            runtime.spawn(task);
            let _ = runtime.block_on(stopped);
        });
        Self { stop: Some(stop), thread: Some(thread) }
    }
}

impl Drop for NamespaceTask {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
