package io.quorate;

import io.quorate.QuorateException.Tried;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;

/**
 * The log of the SDK, {@code io.quorate}. Level DEBUG has failover and retries. Level WARNING has stale data.
 * Level ERROR has exceptions of callbacks.
 */
final class Log {
    private static final Logger LOGGER = System.getLogger("io.quorate");

    private Log() {}

    static void goesOn(String what, Tried tried) {
        LOGGER.log(Level.DEBUG, () -> what + " goes on elsewhere, as " + tried);
    }

    static void lost(String session, QuorateException why) {
        LOGGER.log(Level.DEBUG, () -> "session " + session + " is over: " + why.getMessage());
    }

    static void stale(String endpoint) {
        LOGGER.log(Level.WARNING, () -> endpoint + " gives stale data: its agent is cut off or has not joined");
    }

    static void thrown(String callback, Throwable error) {
        LOGGER.log(Level.ERROR, () -> callback + " has thrown an exception", error);
    }
}
