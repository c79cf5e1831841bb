package io.quorate;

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

/**
 * Where a client gets its access key. Neither {@link #toString} nor an error shows the key.
 *
 * <p>Without TLS, a client with a key skips the endpoints on other machines. If none is left, calls fail with
 * {@link QuorateException.BadKey}. Set the variable {@code QUORATE_ALLOW_PLAINTEXT_KEY} to 1 if a proxy encrypts the
 * connections.
 */
public final class KeySource {
    private static final String VARIABLE = "QUORATE_KEY_FILE";
    private static final int MAX_FILE = 4096;
    private static final Pattern KEY = Pattern.compile("[!-~]{1,512}");

    private final String key;
    private final Path file;

    private KeySource(String key, Path file) {
        this.key = key;
        this.file = file;
    }

    /**
     * {@return the file in the variable {@code QUORATE_KEY_FILE}; no key if it is missing or may not be read when the
     * client is made}
     */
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
     * @param file a new key in it is used after 1 s at the latest, and at once when an agent refuses the old one; while
     *     the file cannot be used, the last good key stays
     */
    public static KeySource file(Path file) {
        return new KeySource(null, Objects.requireNonNull(file, "keyFile must not be null"));
    }

    /** Reads the key; empty without one. */
    Optional<CurrentKey> open() {
        String variable = System.getenv(VARIABLE);
        return load(variable).map(text -> new CurrentKey(text, key == null ? path(variable) : null));
    }

    /** Returns the key in a file that had the key {@code last}; empty if the file cannot be used. */
    static Optional<String> renewed(Path file, String last) {
        // A pipe would block.
        if (!Files.isRegularFile(file)) {
            return Optional.empty();
        }
        try {
            String content = read(file);
            String key = checked("the key file", content);
            // The start of a key is well-formed too. It is shorter than a key, and no end of line follows it.
            return key.length() < last.length() && content.endsWith(key) ? Optional.empty() : Optional.of(key);
        } catch (IOException | BadOptions beingReplaced) {
            return Optional.empty();
        }
    }

    /** Returns the key, given the value of the variable, which may be null. */
    Optional<String> load(String variable) {
        if (key != null || (file == null && (variable == null || variable.isEmpty()))) {
            return Optional.ofNullable(key);
        }
        Path path = path(variable);
        String source = "the key file " + path + (file == null ? " (from " + VARIABLE + ")" : "");
        try {
            String content = read(path);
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

    private Path path(String variable) {
        return file == null ? Path.of(variable) : file;
    }

    /** Returns one character for each byte. */
    private static String read(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(MAX_FILE + 1), StandardCharsets.ISO_8859_1);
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
