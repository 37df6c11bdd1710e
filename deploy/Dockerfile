# An image of the two programs and nothing else: no shell, no libc, no packages to patch.
#
#   make build && docker build -t quorumkv -f deploy/Dockerfile bin        # or: make image
#
# The programs in bin/ are static (CGO_ENABLED=0), so the base is empty and nothing is pulled.

# A new volume takes over owner and mode of the directory it is mounted on. Nothing in an empty image can make one for
# somebody else than root, but it can be copied.
FROM scratch AS empty
WORKDIR /empty

# The server runs as an ordinary user. With `-v "$PWD/vol:/etcd-data"` the engine makes a missing vol, and it belongs to root.
# So quorumctl gets the capability to change owners (CAP_CHOWN). It uses it for one thing: to give an empty volume to the server,
# when the server asks for it at its start (internal/sys/volume). A container without this capability works as well. Its directories
# of the host must then belong to the server's user.
# The classic builder copies a file's capability only with its whole directory.
# In an image for another processor, PERMIT is a quorumctl that this one can run.
FROM scratch AS claiming
ARG PERMIT=quorumctl
COPY ${PERMIT} /permit
COPY quorumctl /usr/local/bin/
RUN ["/permit", "claim-volume", "--permit", "/usr/local/bin/quorumctl"]

FROM scratch
COPY --from=empty --chown=65532:65532 /empty /var/lib/quorumkv
COPY --from=claiming /usr/local/bin/ /usr/local/bin/
COPY quorumkv /usr/local/bin/

# An id that no user of the host has.
USER 65532:65532

# Defaults, which give way to every flag, variable and file of the operator, with etcd's names or ours. Inside a container
# only 0.0.0.0 can be published. What is announced is right for the container itself, and for its host with -p 2379:2379;
# the other members, and clients elsewhere, need addresses that only the operator knows.
ENV QUORUMKV_DEFAULT_DATA_DIR=/var/lib/quorumkv/data \
    QUORUMKV_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    QUORUMKV_DEFAULT_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
VOLUME /var/lib/quorumkv

# 2379: clients, metrics and health. 2380: the other members.
EXPOSE 2379 2380

# A linearizable read through this member: it is unhealthy as long as it has no majority, and restarting it would not help.
HEALTHCHECK --interval=5s --timeout=6s --start-period=30s --retries=3 CMD ["quorumctl", "endpoint", "health"]

ENTRYPOINT ["quorumkv"]
