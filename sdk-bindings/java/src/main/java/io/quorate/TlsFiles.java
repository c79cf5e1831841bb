package io.quorate;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.quorate.QuorateException.BadOptions;
import java.io.ByteArrayInputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The TLS files of a client. While they cannot be used, the last good ones stay. */
final class TlsFiles {
    private static final Pattern BEGIN = Pattern.compile("-----BEGIN ");
    private static final Pattern END = Pattern.compile("-----END [A-Z0-9 ]+-----");
    private static final Pattern BLOCK = Pattern.compile("-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END \\1-----");

    /** The CA, and then the certificate and its key if there are any. */
    private final List<Path> paths = new ArrayList<>();

    private List<String> content;
    private ChannelCredentials credentials;

    /**
     * Reads the files.
     *
     * @throws BadOptions a file cannot be read, or the certificate or its key is missing
     */
    TlsFiles(TlsOptions tls) {
        if (tls.certificate().isPresent() != tls.key().isPresent()) {
            throw new BadOptions("a certificate needs its key, and a key its certificate");
        }
        paths.add(tls.ca());
        tls.certificate().ifPresent(paths::add);
        tls.key().ifPresent(paths::add);
        try {
            use(read());
        } catch (IOException unreadable) {
            throw new BadOptions("cannot read " + unreadable.getMessage(), unreadable);
        }
    }

    /** The credentials of the last good files. It is the same object until they change. */
    synchronized ChannelCredentials lastGood() {
        return credentials;
    }

    /** Reads the files again, and returns {@link #lastGood}. */
    synchronized ChannelCredentials reload() {
        // A pipe would block.
        if (!paths.stream().allMatch(Files::isRegularFile)) {
            return credentials;
        }
        try {
            List<String> read = read();
            if (!read.equals(content) && areUsable(read)) {
                use(read);
            }
            return credentials;
        } catch (IOException | GeneralSecurityException | IllegalArgumentException beingReplaced) {
            return credentials;
        }
    }

    private List<String> read() throws IOException {
        List<String> texts = new ArrayList<>();
        for (Path path : paths) {
            try (InputStream in = new FileInputStream(path.toFile())) {
                texts.add(new String(in.readAllBytes(), ISO_8859_1));
            }
        }
        return texts;
    }

    private void use(List<String> read) throws IOException {
        TlsChannelCredentials.Builder builder =
                TlsChannelCredentials.newBuilder().trustManager(only("CERTIFICATE", read.get(0)));
        if (read.size() > 1) {
            builder.keyManager(only("CERTIFICATE", read.get(1)), only("PRIVATE KEY", read.get(2)));
        }
        credentials = builder.build();
        content = read;
    }

    /** Whether the files are complete, and the key is that of the certificate. gRPC has no such check. */
    private static boolean areUsable(List<String> read) throws GeneralSecurityException {
        boolean areComplete = read.stream()
                .allMatch(pem -> BEGIN.matcher(pem).results().count()
                        == END.matcher(pem).results().count());
        if (!areComplete || certificates(read.get(0)).isEmpty()) {
            return false;
        }
        if (read.size() == 1) {
            return true;
        }
        List<Certificate> chain = certificates(read.get(1));
        List<MatchResult> keys = blocks("PRIVATE KEY", read.get(2));
        return !chain.isEmpty()
                && !keys.isEmpty()
                && arePair(
                        chain.getFirst().getPublicKey(),
                        Base64.getMimeDecoder().decode(keys.getFirst().group(2)));
    }

    private static boolean arePair(PublicKey shown, byte[] secret) throws GeneralSecurityException {
        String kind = shown.getAlgorithm();
        Signature signature = Signature.getInstance(
                switch (kind) {
                    case "RSA" -> "SHA256withRSA";
                    case "EC" -> "SHA256withECDSA";
                    default -> kind;
                });
        signature.initSign(KeyFactory.getInstance(kind).generatePrivate(new PKCS8EncodedKeySpec(secret)));
        byte[] signed = signature.sign();
        signature.initVerify(shown);
        return signature.verify(signed);
    }

    private static List<Certificate> certificates(String pem) throws GeneralSecurityException {
        return List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(only("CERTIFICATE", pem)));
    }

    /**
     * The blocks of one kind, without byte order marks and other blocks. A file without any stays as it is, for gRPC to
     * read or to refuse.
     */
    private static InputStream only(String label, String pem) {
        String found =
                blocks(label, pem).stream().map(one -> one.group() + "\n").collect(Collectors.joining());
        return new ByteArrayInputStream((found.isEmpty() ? pem : found).getBytes(ISO_8859_1));
    }

    private static List<MatchResult> blocks(String label, String pem) {
        return BLOCK.matcher(pem)
                .results()
                .filter(one -> one.group(1).equals(label))
                .toList();
    }
}
