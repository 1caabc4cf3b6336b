# The image of Ottla: one static program, its settings, and an empty folder for data. Needs BuildKit, which Docker
# uses by itself since version 23 and before that with DOCKER_BUILDKIT=1 in the environment.
#
#   docker build --tag ottla --file docker/Dockerfile .     from source, with nothing but Docker
#   cargo xtask docker                                      from a program made outside, and proves the image
#
# | stage | is |
# |---|---|
# | build | the static program, made by Rust from the source |
# | settings | what is the same however the program came |
# | ottla | the image from source, and what comes out without --target |
# | dist | the image from a ready program: the context is a folder with `ottla`, `server.properties` and an empty `data` |

# Slim has Rust, a C compiler and a C library: all that is needed.
FROM rust:1.95-slim-bookworm AS build
WORKDIR /source
COPY . .
# There is no .git in the context to tell it from.
ARG OTTLA_COMMIT=
# With --target, what is static is the program alone, and not the macros that the compiler loads.
RUN target="$(rustc --print host-tuple)" \
    && RUSTFLAGS="-C target-feature=+crt-static" \
       cargo build --locked --release --package ottla-cli --target "$target" \
    && mkdir -p /image/data \
    && cp "target/$target/release/ottla" docker/server.properties /image/ \
    && rm -r target

FROM scratch AS settings
ARG OTTLA_COMMIT=
LABEL org.opencontainers.image.title="Ottla" \
      org.opencontainers.image.description="A log broker that speaks the Kafka protocol" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.revision="$OTTLA_COMMIT"
# Variables override the file, and users can mount their own file in its place. OTTLA_IMAGE turns on the conventions
# of Kafka's images for listeners, mounted files and the data directory (crates/config/src/image.rs).
ENV OTTLA_CONFIG=/etc/ottla/server.properties \
    OTTLA_IMAGE=true
USER 10001:10001
# Clients, brokers among each other, metrics and health.
EXPOSE 9092 9093 9680
STOPSIGNAL SIGTERM
# The second port, because it stays where it is whatever the listeners are. Who is not healthy may be restarted, and
# that helps no broker that waits for others of its cluster: whether one is ready is for who sends clients to it.
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s --retries=3 \
    CMD ["/bin/ottla", "health", "--http", "127.0.0.1:9680", "--live"]
ENTRYPOINT ["/bin/ottla"]
CMD ["serve"]

FROM settings AS ottla
COPY --from=build /image/ottla /bin/ottla
COPY --from=build /image/server.properties /etc/ottla/server.properties
# A new volume gets the owner of the image's directory. The others are where Kafka's images keep their data.
COPY --from=build --chown=10001:10001 /image/data /data
COPY --from=build --chown=10001:10001 /image/data /var/lib/kafka/data
COPY --from=build --chown=10001:10001 /image/data /bitnami/kafka
COPY --from=build --chown=10001:10001 /image/data /kafka/data
COPY --from=build --chown=10001:10001 /image/data /tmp
WORKDIR /data
VOLUME /data

FROM settings AS dist
COPY ottla /bin/ottla
COPY server.properties /etc/ottla/server.properties
COPY --chown=10001:10001 data /data
COPY --chown=10001:10001 data /var/lib/kafka/data
COPY --chown=10001:10001 data /bitnami/kafka
COPY --chown=10001:10001 data /kafka/data
COPY --chown=10001:10001 data /tmp
WORKDIR /data
VOLUME /data

# The last stage is the one that is built where none is named.
FROM ottla
