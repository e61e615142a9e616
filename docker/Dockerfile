# One static executable and nothing else: no base image to pull, no shell, no libraries.
#
# build.sh prepares the context: `veil`, the executable, and `data`, an empty folder.
FROM scratch
LABEL org.opencontainers.image.title="veil" \
      org.opencontainers.image.description="A node of a Veil cluster, and the load generator" \
      org.opencontainers.image.licenses="MIT OR Apache-2.0"
COPY veil /veil
COPY --chown=65532:65532 data /data
# Volumes of compose.yaml take over whose these are: `veil cluster init /cluster` writes there.
COPY --chown=65532:65532 data /cluster
COPY --chown=65532:65532 data /cluster/n1
COPY --chown=65532:65532 data /cluster/n2
COPY --chown=65532:65532 data /cluster/n3
COPY --chown=65532:65532 data /cluster/n1/data
COPY --chown=65532:65532 data /cluster/n2/data
COPY --chown=65532:65532 data /cluster/n3/data
COPY --chown=65532:65532 data /cluster/operator
USER 65532:65532
VOLUME /data
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=10s --retries=3 \
    CMD ["/veil", "health", "--config", "/etc/veil/node.toml"]
ENTRYPOINT ["/veil"]
CMD ["node", "--config", "/etc/veil/node.toml"]
