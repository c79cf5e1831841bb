//! Calls every method and path of every port, and compares the results with the table in the docs (A1, A19).

/// The callers are on another machine, or another user.
mod as_root {
    use std::{collections::BTreeMap, error::Error, sync::Arc};

    use bytes::Bytes;
    use http::{Request, Response, StatusCode};
    use http_body_util::{BodyExt, Full};
    use hyper::{body::Incoming, client::conn};
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use prost::Message;
    use quorate_tests::{Cli, Lab, MAX_WAIT, Plan, tls::Certificates, wait_until};
    use tokio::{net::TcpStream, time::timeout};
    use tokio_rustls::TlsConnector;
    use tokio_util::either::Either;
    use tonic::{Code, Status};

    use crate::access::support::*;

    const TABLE: &str = include_str!("../../../docs/reference/ports.md");
    /// The paths of etcd's JSON gateway stand in its source.
    const GATEWAY: &str = include_str!("../../../server/agent/etcd/src/gateway/mod.rs");
    const HTTP_PATHS: [&str; 8] =
        ["/", "/page.css", "/page.js", "/metrics", "/livez", "/readyz", "/discovery/members", "/discovery/names"];
    const ETCD_PATHS: [&str; 5] = ["/version", "/livez", "/readyz", "/health", "/metrics"];
    const STANDARD_METHODS: [&str; 4] = [
        "/grpc.health.v1.Health/Check",
        "/grpc.health.v1.Health/Watch",
        "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
    ];

    #[derive(Clone, Copy, PartialEq, Debug)]
    enum Protocol {
        Grpc,
        GrpcWeb,
        Json,
        Get,
    }

    /// One method or path of one port.
    #[derive(Debug)]
    struct Target {
        port: u16,
        protocol: Protocol,
        path: String,
    }

    impl Target {
        /// Its names in the table: a path, or a method with and without its service.
        fn names(&self) -> [&str; 2] {
            let path = match self.protocol {
                Protocol::Get => return [&self.path; 2],
                Protocol::Json => gateway_routes().find(|(route, _)| self.path[4..] == **route).unwrap().1,
                _ => &self.path,
            };
            ['.', '/'].map(|separator| path.rsplit_once(separator).unwrap().1)
        }
    }

    fn gateway_routes() -> impl Iterator<Item = (&'static str, &'static str)> {
        GATEWAY.lines().filter_map(|line| line.strip_prefix("    (\"")?.strip_suffix("\"),")?.split_once("\", \""))
    }

    fn methods(schema: &[u8], packages: &[&str]) -> Vec<String> {
        let files = prost_types::FileDescriptorSet::decode(schema).unwrap().file;
        let mut paths = Vec::new();
        for file in files.iter().filter(|file| packages.contains(&file.package())) {
            for service in &file.service {
                paths.extend(
                    service.method.iter().map(|one| format!("/{}.{}/{}", file.package(), service.name(), one.name())),
                );
            }
        }
        paths
    }

    fn targets() -> Vec<Target> {
        let api = methods(quorate_proto::FILE_DESCRIPTOR_SET, &["quorate.v1"]);
        let etcd = methods(quorate_proto::etcd::FILE_DESCRIPTOR_SET, &["etcdserverpb", "v3lockpb", "v3electionpb"]);
        let peers =
            ["Channel", "EndHolder", "Admit", "Tunnel"].map(|name| format!("/quorate.peer.v1.PeerService/{name}"));
        let texts = |paths: &[&str]| paths.iter().map(|&path| path.to_owned()).collect::<Vec<_>>();
        let all = [
            (7401, Protocol::Grpc, [api.clone(), texts(&STANDARD_METHODS)].concat()),
            (7401, Protocol::GrpcWeb, api.clone()),
            (7501, Protocol::Grpc, peers.to_vec()),
            (7601, Protocol::GrpcWeb, api),
            (7601, Protocol::Get, texts(&HTTP_PATHS)),
            (7701, Protocol::Grpc, peers.to_vec()),
            (2379, Protocol::Grpc, etcd),
            (2379, Protocol::Json, gateway_routes().map(|(route, _)| format!("/v3/{route}")).collect()),
            (2379, Protocol::Get, texts(&ETCD_PATHS)),
        ];
        assert!(all.iter().all(|(.., paths)| !paths.is_empty()));
        all.into_iter()
            .flat_map(|(port, protocol, paths)| paths.into_iter().map(move |path| Target { port, protocol, path }))
            .collect()
    }

    /// Sends an empty message. An error means that the port has refused the connection.
    async fn send(host: &str, target: &Target, is_tls: bool, key: &str) -> Result<Response<Incoming>, Box<dyn Error>> {
        let (tcp, is_grpc) = (TcpStream::connect((host, target.port)).await?, target.protocol == Protocol::Grpc);
        tcp.set_nodelay(true)?;
        let stream = TokioIo::new(if is_tls {
            let mut config = Arc::unwrap_or_clone(quorate_agent_tls::issued::peer_client(None, |_, _| Ok(())));
            config.alpn_protocols = vec![if is_grpc { "h2" } else { "http/1.1" }.into()];
            Either::Left(TlsConnector::from(Arc::new(config)).connect(host.to_owned().try_into()?, tcp).await?)
        } else {
            Either::Right(tcp)
        });
        let (method, content_type, body): (_, _, &[u8]) = match target.protocol {
            Protocol::Grpc => ("POST", "application/grpc", &[0; 5]),
            Protocol::GrpcWeb => ("POST", "application/grpc-web+proto", &[0; 5]),
            Protocol::Json => ("POST", "application/json", b"{}"),
            Protocol::Get => ("GET", "text/plain", b""),
        };
        let uri = if is_grpc { format!("http://{host}{}", target.path) } else { target.path.clone() };
        let mut request =
            Request::builder().method(method).uri(uri).header("host", host).header("content-type", content_type);
        if !key.is_empty() {
            request = request.header("authorization", format!("Bearer {key}"));
        }
        let request = request.body(Full::new(Bytes::from_static(body)))?;
        if is_grpc {
            let (mut sender, connection) = conn::http2::handshake(TokioExecutor::new(), stream).await?;
            tokio::spawn(connection);
            Ok(sender.send_request(request).await?)
        } else {
            let (mut sender, connection) = conn::http1::handshake(stream).await?;
            tokio::spawn(connection);
            Ok(sender.send_request(request).await?)
        }
    }

    /// Whether a call gets past access control. It may still fail, as for its empty message.
    async fn is_served(host: &str, target: &Target, is_tls: bool, key: &str) -> bool {
        let Ok(response) = timeout(MAX_WAIT, send(host, target, is_tls, key)).await.expect(&target.path) else {
            return false;
        };
        let (head, body) = response.into_parts();
        let text = match Status::from_header_map(&head.headers) {
            Some(status)
                if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated | Code::Unimplemented) =>
            {
                return false;
            }
            Some(status) => status.message().to_owned(),
            None if head.status == StatusCode::OK => return true,
            None => String::from_utf8_lossy(&body.collect().await.unwrap_or_default().to_bytes()).into_owned(),
        };
        let refusals = ["user name is empty", "authentication failed", "speaks only TLS"];
        ![401, 403, 404, 501].contains(&head.status.as_u16()) && !refusals.iter().any(|refusal| text.contains(refusal))
    }

    /// Returns for each target whether it serves this user of this machine, in plain text or in TLS.
    async fn survey(lab: &Lab, node: usize, uid: u32, key: &str) -> Vec<bool> {
        let (host, key, (sender, receiver)) = (lab.address(0, 1), key.to_owned(), tokio::sync::oneshot::channel());
        lab.spawn_on(node, move || {
            rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(uid)).unwrap();
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let call = |target| {
                runtime.block_on(async {
                    is_served(&host, &target, false, &key).await || is_served(&host, &target, true, &key).await
                })
            };
            sender.send(targets().into_iter().map(call).collect()).unwrap();
        });
        receiver.await.unwrap()
    }

    /// Returns the cells of the table by port and name. The name of the last row of a port is empty.
    fn documented() -> BTreeMap<(u16, &'static str), [bool; 3]> {
        let mut rows = BTreeMap::new();
        for cells in TABLE.lines().map(|line| line.split('|').map(str::trim).collect::<Vec<_>>()) {
            let ["", ports, names, stranger, user, key, ""] = cells[..] else { continue };
            for port in ports.split(", ").filter_map(|port| port.parse().ok()) {
                let names = names.split('`').skip(1).step_by(2).chain(names.starts_with("all").then_some(""));
                rows.extend(names.map(|name| ((port, name), [stranger, user, key].map(|cell| cell == "yes"))));
            }
        }
        rows
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a19_every_port_serves_whom_the_docs_say() {
        let (lab, sites) = (Lab::new(2, 1), Certificates::new("sites"));
        let mut plan = Plan::on_nodes(&lab, 1..2).with_quorum().flags(&[
            "--peer-tls-authority=cluster",
            "--api-tls-authority=cluster",
            "--etcd-listen=0.0.0.0:2379",
            "--peer-insecure-plain-text=off",
            "--redial-max=100ms",
        ]);
        let (spec, pair) = (&mut plan.specs()[0], sites.node("berlin"));
        (spec.api, spec.http) = ("0.0.0.0:7401".into(), "0.0.0.0:7601".into());
        spec.seeds.clear();
        spec.configure(&format!(
            "[above]\ncluster = 'eu'\nsite_name = 'berlin'\nnetwork = [{{ listen = '{}:7701' }}]\ntiming.form_time = '0s'\n\
             quorum.bootstrap_expect = 1\ntls.peer = {{ certificate = {:?}, key = {:?}, ca = {:?} }}",
            lab.address(0, 1),
            pair.certificate,
            pair.key,
            sites.ca()
        ));
        let cluster = form(plan).await;
        let (agent, cli) = (cluster.agent("n1"), Cli::new([cluster.agent("n1").socket()]));
        cli.wait_for_success(&["--at=eu", "form"]).await;
        cli.stdout(&["access", "grant", "monitor", "see"]).await;
        let (key, (host, port)) = (new_key(agent, "monitor").await, agent.api().rsplit_once(':').unwrap());
        let health = Target { port: port.parse().unwrap(), protocol: Protocol::Grpc, path: STANDARD_METHODS[0].into() };
        wait_until("the API has its certificate", async || is_served(host, &health, true, "").await).await;

        // The gateway answers `Observe` only when the election has a leader.
        let leader = ["-fs", "http://127.0.0.1:2379/v3/kv/put", "-d", r#"{"key": "L2E="}"#];
        assert!(lab.command(1, "curl").args(leader).output().unwrap().status.success());

        let results = tokio::join!(survey(&lab, 2, 0, ""), survey(&lab, 1, 65534, ""), survey(&lab, 2, 0, &key));
        let (documented, targets) = (documented(), targets());
        let mut differences = Vec::new();
        for (index, target) in targets.iter().enumerate() {
            let served = [results.0[index], results.1[index], results.2[index]];
            if target.names().into_iter().chain([""]).find_map(|name| documented.get(&(target.port, name)))
                != Some(&served)
            {
                differences.push(format!("{target:?}: {served:?}"));
            }
        }
        let exists = |(port, name): &&(u16, &str)| {
            name.is_empty() || targets.iter().any(|target| target.port == *port && target.names().contains(name))
        };
        differences.extend(documented.keys().filter(|row| !exists(row)).map(|row| format!("{row:?} does not exist")));
        assert!(differences.is_empty(), "{}", differences.join("\n"));
    }
}
