package io.quorate;

/**
 * The paths that match a prefix and two bounds. Paths are ordered by their bytes in UTF-8.
 *
 * @param prefix prefix of the paths; empty for all
 * @param start the first path of the range; empty for no lower bound
 * @param end the first path after the range; empty for no upper bound
 */
public record PathRange(String prefix, String start, String end) {
    /**
     * Selects all paths with a prefix.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the range
     */
    public static PathRange ofPrefix(String prefix) {
        return new PathRange(prefix, "", "");
    }

    /**
     * Selects all paths between two bounds.
     *
     * @param start the first path of the range; empty for no lower bound
     * @param end the first path after the range; empty for no upper bound
     * @return the range
     */
    public static PathRange between(String start, String end) {
        return new PathRange("", start, end);
    }
}
