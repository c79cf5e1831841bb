/**
 * Log messages of a client.
 *
 * @module
 */

/** A logger, such as `console`, or a logger of pino or winston. Each message is one string. */
export interface Logger {
  /** An endpoint failed, and the client tries the next one. */
  debug(message: string): void;
  /** Another agent keeps a session alive from now on. */
  info(message: string): void;
  /** An endpoint began to give stale data, a session was lost, or a release at the end of a block failed. */
  warn(message: string): void;
  /** A callback of the program threw an error. */
  error(message: string): void;
}

const silent = () => {};

/** Makes a logger whose errors are ignored. Without a logger, messages are dropped. */
export function safe(logger: Logger | undefined): Logger {
  if (!logger) return { debug: silent, info: silent, warn: silent, error: silent };
  const at = (level: keyof Logger) => (message: string) => {
    try {
      logger[level](`quorate: ${message}`);
    } catch {
      // There is no other place to report this.
    }
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}

/** The text of a thrown value, for a log. */
export function thrown(error: unknown): string {
  return error instanceof Error ? (error.stack ?? String(error)) : String(error);
}
