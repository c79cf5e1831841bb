package io.quorate;

import java.nio.file.Path;
import java.util.Optional;

/**
 * Certificates for TLS. All files are in PEM format. Renewed files are used from the next connection on. While they
 * cannot be used together, the last good ones stay. One file may have both the certificate and its key.
 *
 * @param ca file with the authorities that sign the certificates of the agents
 * @param certificate file with the certificate of the client, for agents that ask for one
 * @param key file with the key of that certificate, as PKCS #8 ({@code BEGIN PRIVATE KEY}), without a password
 * @param serverName name that the certificates of the agents must have; default: the host of the endpoint
 */
public record TlsOptions(Path ca, Optional<Path> certificate, Optional<Path> key, Optional<String> serverName) {
    /**
     * Makes a builder with the authorities.
     *
     * @param ca file with the authorities that sign the certificates of the agents
     * @return a builder
     */
    public static Builder builder(Path ca) {
        return new Builder(ca);
    }

    /** Makes {@link TlsOptions}. */
    public static final class Builder {
        private final Path ca;
        private Optional<Path> certificate = Optional.empty();
        private Optional<Path> key = Optional.empty();
        private Optional<String> serverName = Optional.empty();

        private Builder(Path ca) {
            this.ca = ca;
        }

        /**
         * Certificate of the client, for agents that ask for one.
         *
         * @param chain file with the certificate, followed by those between it and the authority
         * @param secret file with its key, as PKCS #8 ({@code BEGIN PRIVATE KEY}), without a password
         * @return this builder
         */
        public Builder certificate(Path chain, Path secret) {
            certificate = Optional.of(chain);
            key = Optional.of(secret);
            return this;
        }

        /**
         * Name that the certificates of the agents must have, instead of the host of the endpoint.
         *
         * @param name the name
         * @return this builder
         */
        public Builder serverName(String name) {
            serverName = Optional.of(name);
            return this;
        }

        /** {@return the options} */
        public TlsOptions build() {
            return new TlsOptions(ca, certificate, key, serverName);
        }
    }
}
