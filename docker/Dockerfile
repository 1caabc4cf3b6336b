# The two images of Ottla. Building them needs BuildKit, which Docker uses by itself since version 23, and before that
# with DOCKER_BUILDKIT=1 in the environment.
#
#   docker build --tag ottla --file docker/Dockerfile .                         only the program
#   docker build --tag ottla:shell --target shell --file docker/Dockerfile .    with a shell and Kafka's tool names
#
# By default the files are built from the source. With --build-arg FILES=assembled, the context is a directory that
# docker/assemble.sh has made, and no other image is needed. `cargo xtask docker` builds them that way and tests them.
ARG FILES=built

# Slim has Rust, a C compiler and a C library: all that is needed.
FROM rust:1.100-slim-bookworm AS built
WORKDIR /source
COPY . .
# There is no .git in the context to tell it from.
ARG OTTLA_COMMIT=
# With --target, what is static is the program alone, and not the macros that the compiler loads.
# The caches keep the compiled libraries. Ottla's own crates are always compiled again, because the times of the copied files do
# not tell whether they have changed.
RUN --mount=type=cache,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,target=/source/target,sharing=locked \
    target="$(rustc --print host-tuple)" \
    && cargo clean --locked --release --workspace --target "$target" \
    && RUSTFLAGS="-C target-feature=+crt-static -C relro-level=partial" \
       cargo build --locked --release --package ottla-cli --no-default-features --target "$target" \
    && apt-get update \
    && docker/assemble.sh "target/$target/release/ottla" /image

FROM scratch AS assembled
COPY . /image

FROM ${FILES} AS files

FROM scratch AS ottla
ARG OTTLA_COMMIT=
LABEL org.opencontainers.image.title="Ottla" \
      org.opencontainers.image.description="A log broker that speaks the Kafka protocol" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.revision="$OTTLA_COMMIT"
COPY --from=files --chown=10001:10001 /image/writable/ /
COPY --from=files /image/base/ /
# Variables override the file, and users can mount their own file in its place. OTTLA_IMAGE turns on the conventions
# of Kafka's images for listeners, mounted files and the data directory (crates/config/src/image.rs).
ENV OTTLA_CONFIG=/etc/ottla/server.properties \
    OTTLA_IMAGE=true
USER 10001:10001
WORKDIR /data
VOLUME /data
# Clients, other brokers, and HTTP.
EXPOSE 9092 9093 9680
STOPSIGNAL SIGTERM
# The HTTP port stays where it is, whatever the listeners are. An unhealthy container may be restarted, which does not
# help a broker that waits for the rest of its cluster. So this checks liveness and not readiness.
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s --retries=3 \
    CMD ["/bin/ottla", "health", "--http", "127.0.0.1:9680", "--live"]
ENTRYPOINT ["/bin/ottla"]
CMD ["serve"]

# As in Kafka's images, a container's command replaces the broker.
FROM ottla AS shell
LABEL org.opencontainers.image.licenses="Apache-2.0 AND GPL-2.0-only AND GPL-3.0-or-later"
COPY --from=files --chown=10001:10001 /image/shell-writable/ /
COPY --from=files /image/shell/ /
# Scripts create files in their working directory.
WORKDIR /tmp
ENTRYPOINT []
CMD ["/etc/kafka/docker/run"]

# The last stage is built if none is named.
FROM ottla
