# Values for taking over the volumes of Bitnami's etcd chart. Follow docs/migrate-from-bitnami.md: the release must have the name of
# Bitnami's StatefulSet, and `replicas` and the TLS settings must match the old release.

# etcd stored these names in the members' peer URLs.
peerServiceSuffix: headless
clusterDomain: cluster.local

# Bitnami's scripts make the data directory accessible to this user only.
userID: 1001

# A mistyped release name gives the pods new, empty volumes. With this setting they do not bootstrap an empty cluster.
initialClusterState: existing
