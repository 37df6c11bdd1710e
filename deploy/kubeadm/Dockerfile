# An image that replaces etcd under kubeadm. The static pod runs `etcd` and administrators run `etcdctl` and `etcdutl`, so the programs
# have those names.
#
#   make image-kubeadm                   # builds quorumkv/etcd:TAG; see docs/kubernetes.md
#
# The server runs as root, like kubeadm's etcd, because root owns the certificates and the data.
FROM scratch
COPY quorumkv /usr/local/bin/etcd
COPY quorumctl /usr/local/bin/etcdctl
COPY quorumctl /usr/local/bin/etcdutl
ENV PATH=/usr/local/bin
ENTRYPOINT ["etcd"]
