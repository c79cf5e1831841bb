package io.quorate.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorate.Client;
import io.quorate.ClientOptions;
import io.quorate.Lock;
import io.quorate.QuorateException.BadKey;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Unavailable;
import io.quorate.Session;
import io.quorate.SessionOptions;
import io.quorate.TlsOptions;
import io.quorate.Token;
import io.quorate.Watch;
import io.quorate.v1.WatchNamesResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Key files and TLS files that are renewed while a client lives. */
@Timeout(60)
final class RenewalTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    @TempDir
    Path folder;

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void locksAndWatchesGoOnWithANewKey(boolean revokeAtOnce) throws Exception {
        try (OwnAgent agent = new OwnAgent(folder)) {
            agent.start(null);
            agent.addAccount();
            String old = agent.newKey();
            ClientOptions.Builder options =
                    ClientOptions.builder(agent.endpoint).keyFile(folder.resolve("key"));
            try (Client client = new Client(options.rounds(1).build())) {
                String current = rotate(agent, client, old, revokeAtOnce);
                agent.command("access", "key", "revoke", current);
                assertThrows(BadKey.class, client::caller);
                agent.newKey();
                client.caller();
            }
        }
    }

    /** Replaces the key while a lock is held and awaited. Returns the id of the new key. */
    private static String rotate(OwnAgent agent, Client client, String old, boolean revokeAtOnce) throws Exception {
        try (Session other =
                        client.openSession(SessionOptions.builder().ttl(LIMIT).build());
                Session session = client.openSession(
                        SessionOptions.builder().ttl(Duration.ofSeconds(3)).build());
                Watch<WatchNamesResponse> watch = client.names().watch("a/name")) {
            Lock lock = session.lock("a/lock");
            lock.acquire();
            WatchNamesResponse message = watch.next();
            CompletableFuture<Token> waiting = other.lock("a/lock").acquireAsync(LIMIT);
            awaitRenewal(session);

            String current = agent.newKey();
            while (!revokeAtOnce && !client.caller().getShowsList().contains("key:" + current)) {
                Thread.sleep(50);
            }
            agent.command("access", "key", "revoke", old);
            session.bind("a/name", ByteString.EMPTY);
            while (!message.hasBound() && message.getSnapshot().getBindingsCount() == 0) {
                message = watch.next();
            }
            awaitRenewal(session);
            assertTrue(lock.isValid());
            assertFalse(waiting.isDone());
            lock.release();
            waiting.get();
            return current;
        }
    }

    /** Waits until a keepalive that is sent from now on is answered. */
    private static void awaitRenewal(Session session) throws InterruptedException {
        long since = System.nanoTime();
        while (session.ttl().minus(session.left()).plusMillis(10).toNanos() >= System.nanoTime() - since) {
            assertTrue(session.isValid());
            Thread.sleep(10);
        }
        assertTrue(session.isValid());
    }

    @ParameterizedTest
    @ValueSource(strings = {"ec -pkeyopt ec_paramgen_curve:prime256v1", "rsa:2048"})
    void renewedTlsFilesAreUsedForTheNextConnection(String kind) throws Exception {
        try (OwnAgent agent = new OwnAgent(folder)) {
            Path old = agent.authority("old", kind);
            Path next = agent.authority("new", kind);
            for (String name : new String[] {"ca.pem", "alice.pem", "alice.key"}) {
                Files.copy(old.resolve(name), folder.resolve(name));
            }
            agent.start(old);
            try (Client client = connect(agent, "alice.pem", "alice.key")) {
                client.agent();

                agent.write("alice.pem", fromWindows(next, "alice.pem"));
                restart(agent, old, client);

                agent.write("alice.key", fromWindows(next, "alice.key"));
                String ca = Files.readString(next.resolve("ca.pem"));
                agent.write("ca.pem", ca + ca.substring(0, 100));
                restart(agent, old, client);

                agent.write("ca.pem", fromWindows(next, "ca.pem"));
                // The connection stays.
                client.agent();
                restart(agent, next, client);
            }
        }
    }

    @Test
    void oneFileMayHaveTheCertificateAndItsKey() throws Exception {
        try (OwnAgent agent = new OwnAgent(folder)) {
            Path authority = agent.authority("one", "ec -pkeyopt ec_paramgen_curve:prime256v1");
            agent.write("ca.pem", fromWindows(authority, "ca.pem"));
            agent.write("both.pem", fromWindows(authority, "alice.key") + fromWindows(authority, "alice.pem"));
            agent.start(authority);
            try (Client client = connect(agent, "both.pem", "both.pem")) {
                client.agent();
            }
        }
    }

    @Test
    void theFileOfTheOwnCaServesAsCaAndCertificateAndKey() throws Exception {
        try (OwnAgent agent = new OwnAgent(folder)) {
            agent.startWithOwnCa();
            Path file = folder.resolve("app.pem");
            agent.command("access", "certificate", "create", "app", file.toString(), "--may=see");
            TlsOptions tls = TlsOptions.builder(file).certificate(file, file).build();
            try (Client client =
                    new Client(ClientOptions.builder(agent.endpoint).tls(tls).build())) {
                assertEquals("app", client.caller().getCaller().getAccount());

                agent.command("access", "certificate", "create", "next", file.toString(), "--may=see", "--force");
                agent.startWithOwnCa();
                awaitConnection(client);
                assertEquals("next", client.caller().getCaller().getAccount());
            }
        }
    }

    private Client connect(OwnAgent agent, String certificate, String key) {
        TlsOptions tls = TlsOptions.builder(folder.resolve("ca.pem"))
                .certificate(folder.resolve(certificate), folder.resolve(key))
                .build();
        return new Client(ClientOptions.builder(agent.endpoint).tls(tls).build());
    }

    private static String fromWindows(Path authority, String name) throws IOException {
        return "\ufeff" + Files.readString(authority.resolve(name)).replace("\n", "\r\n");
    }

    private static void restart(OwnAgent agent, Path authority, Client client) throws Exception {
        agent.start(authority);
        awaitConnection(client);
    }

    private static void awaitConnection(Client client) {
        for (int left = 20; ; left--) {
            try {
                client.agent();
                return;
            } catch (Unavailable | DeadlineExceeded failed) {
                assertTrue(left > 0, failed.getMessage());
            }
        }
    }
}
