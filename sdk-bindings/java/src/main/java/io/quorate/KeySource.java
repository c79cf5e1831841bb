package io.quorate;

import io.grpc.ClientInterceptor;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import io.quorate.QuorateException.BadOptions;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;

/** Where a client gets its access key. Neither {@link #toString} nor an error shows the key. */
public final class KeySource {
    private static final String VARIABLE = "QUORATE_KEY_FILE";
    private static final int MAX_FILE = 4096;
    private static final Pattern KEY = Pattern.compile("[!-~]{1,512}");
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final String key;
    private final Path file;

    private KeySource(String key, Path file) {
        this.key = key;
        this.file = file;
    }

    /** {@return the file in the variable {@code QUORATE_KEY_FILE}; no key if it is missing or may not be read} */
    public static KeySource environment() {
        return new KeySource(null, null);
    }

    /**
     * {@return a given key}
     *
     * @param key at most 512 printable ASCII characters without spaces
     * @throws QuorateException.BadOptions the key is malformed
     */
    public static KeySource text(String key) {
        return new KeySource(checked("key", Objects.requireNonNull(key, "key must not be null")), null);
    }

    /**
     * {@return the key in a file}
     *
     * @param file read when the client is made
     */
    public static KeySource file(Path file) {
        return new KeySource(null, Objects.requireNonNull(file, "keyFile must not be null"));
    }

    /** Reads the key, and returns the interceptor that sends it; empty without a key. */
    Optional<ClientInterceptor> bearer() {
        return load(System.getenv(VARIABLE)).map(text -> {
            Metadata shown = new Metadata();
            shown.put(AUTHORIZATION, "Bearer " + text);
            return MetadataUtils.newAttachHeadersInterceptor(shown);
        });
    }

    /** Returns the key, given the value of the variable, which may be null. */
    Optional<String> load(String variable) {
        if (key != null || (file == null && (variable == null || variable.isEmpty()))) {
            return Optional.ofNullable(key);
        }
        Path path = file == null ? Path.of(variable) : file;
        String source = "the key file " + path + (file == null ? " (from " + VARIABLE + ")" : "");
        try (InputStream in = Files.newInputStream(path)) {
            // One character for each byte.
            String content = new String(in.readNBytes(MAX_FILE + 1), StandardCharsets.ISO_8859_1);
            if (content.startsWith("\u00ff\u00fe") || content.startsWith("\u00fe\u00ff")) {
                throw new BadOptions(source + " is in UTF-16; save it as UTF-8");
            }
            return Optional.of(checked(source, content));
        } catch (NoSuchFileException | AccessDeniedException unreadable) {
            // A service that has changed its user still has the variable.
            if (file == null) {
                return Optional.empty();
            }
            String why = unreadable instanceof NoSuchFileException ? "no such file" : "permission denied";
            throw new BadOptions("cannot read " + source + ": " + why, unreadable);
        } catch (IOException unreadable) {
            throw new BadOptions("cannot read " + source + ": " + unreadable.getMessage(), unreadable);
        }
    }

    /** Returns the key without white space, and without the bytes of a UTF-8 byte order mark. */
    private static String checked(String source, String content) {
        String key = content.replaceFirst("^\u00ef\u00bb\u00bf", "").strip();
        if (key.isEmpty()) {
            throw new BadOptions(source + " is empty");
        }
        if (content.length() > MAX_FILE || !KEY.matcher(key).matches()) {
            throw new BadOptions(
                    source + " is malformed: an access key is at most 512 printable ASCII characters without spaces");
        }
        return key;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KeySource source
                && Objects.equals(key, source.key)
                && Objects.equals(file, source.file);
    }

    @Override
    public int hashCode() {
        return Objects.hashCode(file);
    }

    @Override
    public String toString() {
        return key == null ? Objects.toString(file, VARIABLE) : "(hidden)";
    }
}
