# An image that contains only quorumkv and quorumctl, without a shell, libc or packages. The links etcd, etcdctl and etcdutl point to
# them. See docs/containers.md.
#
#   make build && docker build -t quorumkv -f deploy/Dockerfile bin        # or: make image
#
# The programs in bin/ are statically linked (CGO_ENABLED=0), so no base image is pulled.

# A new volume inherits the owner and mode of its mount point. An empty image has no mkdir or chown, so this stage creates a directory
# that COPY --chown can give to the server's user.
FROM scratch AS empty
WORKDIR /empty

# The server runs as an unprivileged user, but with `-v "$PWD/vol:/etcd-data"` Docker creates a missing host directory as root.
# quorumctl therefore gets CAP_CHOWN, which it uses only to give an empty volume to the server at startup (internal/sys/volume).
# The container also works without this capability if its host directories already belong to the server's user.
# The classic builder preserves a file capability only when it copies the whole directory.
# When building for another architecture, PERMIT names a quorumctl that runs on the build machine.
FROM scratch AS claiming
ARG PERMIT=quorumctl
COPY ${PERMIT} /permit
COPY quorumctl /usr/local/bin/
RUN ["/permit", "claim-volume", "--permit", "/usr/local/bin/quorumctl"]
RUN ["/permit", "link-etcd-names", "/usr/local/bin"]

FROM scratch
COPY --from=empty --chown=65532:65532 /empty /var/lib/quorumkv
COPY --from=claiming /usr/local/bin/ /usr/local/bin/
COPY quorumkv /usr/local/bin/

# A user ID that is unlikely to exist on the host.
USER 65532:65532

# These defaults have the lowest precedence: any flag, environment variable or configuration file overrides them. Publishing a port
# requires listening on 0.0.0.0. The advertised URL works inside the container, and on the host with -p 2379:2379. Set your own URLs
# for remote clients and for other members.
ENV QUORUMKV_DEFAULT_DATA_DIR=/var/lib/quorumkv/data \
    QUORUMKV_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    QUORUMKV_DEFAULT_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
VOLUME /var/lib/quorumkv

# 2379: clients, metrics and health checks. 2380: peers.
EXPOSE 2379 2380

# The check needs no user. It fails while there is no quorum, which a restart does not fix.
HEALTHCHECK --interval=5s --timeout=6s --start-period=30s --retries=3 CMD ["quorumctl", "container-health"]

ENTRYPOINT ["quorumkv"]
