package io.quorate.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** A cluster of one node for one test. QUORATE_TEST_PROGRAMS names the folder with the programs. */
final class OwnAgent implements AutoCloseable {
    private static final String CONFIG = """
            cluster = "own"
            node_name = "n1"
            data_dir = "%s/data"
            api.listen = "%s"
            http.listen = "off"
            quorum = { bootstrap_expect = 1, lease = "500ms" }
            timing = { busy_poll = "off", form_time = "100ms", redial_max = "200ms" }
            network = [{ name = "default", listen = "%s" }]
            """;
    private static final String TLS =
            "tls.api = { certificate = '%1$s/n1.pem', key = '%1$s/n1.key', client_ca = '%1$s/ca.pem' }";

    final String endpoint;
    private final String peer;
    private final Path folder;
    private Process process;

    OwnAgent(Path folder) throws IOException {
        this.folder = folder;
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        try (ServerSocket first = new ServerSocket(0, 1, loopback);
                ServerSocket second = new ServerSocket(0, 1, loopback)) {
            endpoint = "127.0.0.1:" + first.getLocalPort();
            peer = "127.0.0.1:" + second.getLocalPort();
        }
    }

    /** Starts or restarts the agent, and waits for quorum. With the folder of an authority, it requires TLS. */
    void start(Path authority) throws Exception {
        startWith(authority == null ? "" : TLS.formatted(authority));
    }

    /** The same with the cluster's own CA. */
    void startWithOwnCa() throws Exception {
        startWith("tls = { peer.authority = 'cluster', api.authority = 'cluster' }");
    }

    private void startWith(String tls) throws Exception {
        close();
        String config = CONFIG.formatted(folder, endpoint, peer) + tls;
        process =
                program("quorated", List.of("--config", write("config", config).toString()));
        command("quorum");
    }

    /** Repeats a command of the operator until it succeeds. Returns its output. */
    String command(String... words) throws Exception {
        List<String> all = new ArrayList<>(List.of("--endpoint", "unix:" + folder + "/data/api.sock"));
        all.addAll(List.of(words));
        while (true) {
            Process running = program("quorate", all);
            String output = new String(running.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (running.waitFor() == 0) {
                return output;
            }
            Thread.sleep(50);
        }
    }

    /** Adds the account {@code app}. */
    void addAccount() throws Exception {
        command("access", "grant", "app", "see", "use");
    }

    /** Writes a new key of that account to the file {@code key}. Returns its id. */
    String newKey() throws Exception {
        String key = command("access", "key", "create", "app");
        write("key", key);
        return key.split("\\.")[1];
    }

    /** Makes a folder with a CA, and its certificates {@code n1} and {@code alice}, with a kind of key of openssl. */
    Path authority(String name, String kind) throws Exception {
        Path made = Files.createDirectory(folder.resolve(name));
        String signed =
                " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
        for (String one : List.of("ca", "n1", "alice")) {
            String line = "openssl req -x509 -newkey %s -noenc -subj /CN=%s-%s -keyout %3$s.key -out %3$s.pem"
                    .formatted(kind, name, one);
            ProcessBuilder openssl = new ProcessBuilder((one.equals("ca") ? line : line + signed).split(" "));
            openssl.directory(made.toFile()).redirectError(Redirect.DISCARD);
            assertEquals(0, openssl.start().waitFor());
        }
        return made;
    }

    /** Writes a file in the folder of the agent. */
    Path write(String name, String content) throws IOException {
        return Files.writeString(folder.resolve(name), content);
    }

    @Override
    public void close() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
    }

    private static Process program(String name, List<String> words) throws IOException {
        List<String> all = new ArrayList<>(words);
        all.add(0, Path.of(System.getenv("QUORATE_TEST_PROGRAMS"), name).toString());
        return new ProcessBuilder(all).redirectError(Redirect.DISCARD).start();
    }
}
