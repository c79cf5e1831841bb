package io.quorate;

import java.util.Optional;

/**
 * Decides whether a problem with the access key ends a call, a watch, a session or a participation. Each of them has
 * its own. Used only in the client's thread.
 */
final class KeyRetry {
    private final Optional<CurrentKey> key;
    private final int endpoints;
    private Optional<String> sent = Optional.empty();
    /** The number of endpoints in a row that must not get the key. */
    private int skipped;
    /** The same without the last attempt. */
    private int skippedBefore;

    KeyRetry(Optional<CurrentKey> key, int endpoints) {
        this.key = key;
        this.endpoints = endpoints;
    }

    /** Records the start of an attempt. */
    void begin() {
        sent = key.map(CurrentKey::get);
        skippedBefore = skipped;
        skipped = 0;
    }

    /** Returns the failure of the last attempt, with what follows from the key. */
    Failure judge(Failure failure) {
        if (failure.isBadKey()) {
            return key.map(CurrentKey::reload).equals(sent) ? failure : failure.withRenewedKey();
        }
        if (failure.isKeyWithheld()) {
            skipped = skippedBefore + 1;
        }
        return skipped >= endpoints ? failure.asBadKey() : failure;
    }
}
