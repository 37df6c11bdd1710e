# Build the image with `make image`, push it to a registry that the nodes can reach, and set its name here. See docs/containers.md.
image: quorumkv
imagePullSecrets: [] # for a private registry: [{name: SECRET}]

# Number of members. Three members tolerate one failure, and five tolerate two.
replicas: 3

# Leader priorities by zone, from 0 to 100, such as {east: 2, cloud: 0}. Higher numbers are preferred, and other zones have priority 1.
# Quote a zone name that YAML would read as a number or a boolean, such as "01" or "no".
leaderPriority: {}

# If true, no zone gets more members than the cluster can lose: one of three, or two of five. A pod that does not fit stays pending, as
# it does if no node has a zone label. One or two members cannot survive the loss of a zone, and get one zone each.
requireZones: false

storage:
  size: 10Gi # four times the storage quota (2 GiB by default), plus 2 GiB
  className: "" # if empty, the default storage class. Local SSDs are fastest

# Name of a Secret with ca.crt, tls.crt and tls.key, as cert-manager creates it. Enables mTLS for clients and peers.
# If empty, TLS is disabled, and every client that clientNamespaces admits can read and modify all data.
tlsSecret: ""

# Instead of tlsSecret: separate TLS settings for the client port and the peer port. Each is empty (no TLS), {auto: true} (a self-signed
# certificate, which nobody verifies), or has these fields:
#   secret: NAME
#   certFilename: tls.crt   # keys in the Secret; these two are the defaults
#   keyFilename: tls.key
#   caFilename: ca.crt      # optional. If set, the port requires a certificate from this CA
#   clientCertAuth: true    # optional; needs caFilename. On the client port, the certificate's common name is the user name
clientTLS: {}
peerTLS: {}

# The namespaces whose pods may connect to the client port, besides the release's own. ["*"] admits every source, also outside Kubernetes.
# If empty, a port that requires a client certificate admits every source, and any other port only the release's namespace. An upgrade or a
# takeover that could disconnect clients fails until you set this value, except that an open port with rootPassword stays open.
clientNamespaces: []

# If authentication is enabled, the backup jobs need root's password: {secret: NAME, key: password}. quorumctl in the members' pods uses it
# too. This value does not create the user or enable authentication.
rootPassword: {}

# The members' DNS names are POD.RELEASE-SUFFIX.NAMESPACE.svc, followed by the cluster domain if one is set. The cluster stores these names,
# so do not change the two values after the installation.
peerServiceSuffix: peers
clusterDomain: ""

# auto: pods with empty volumes bootstrap the cluster, join it or replace a member.
# existing: the pods never bootstrap a cluster. Use it to take over etcd's volumes; see values-bitnami.yaml.
initialClusterState: auto

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# Additional quorumkv flags, such as --auto-compaction-retention=24
args: []

# These apply to the members and to the backup jobs.
nodeSelector: {}
tolerations: []

# runAsUser, runAsGroup and fsGroup of all pods. Files on existing volumes must belong to this user.
userID: 65532
# If true, omit these three settings, for platforms that assign them, such as OpenShift.
omitUserIDs: false

# `helm upgrade` fails while so many members are down, or have only just become ready, that it would lose quorum. true skips this check.
upgradeWhileDegraded: false

# Snapshots with dated names, stored in a separate volume with one directory per schedule. To disable backups: --set backup.schedules=null
backup:
  schedules:
    hourly: "10 * * * *"
    daily: "20 3 * * *"
    weekly: "30 4 * * 0"
  keepLast: 3 # snapshots per schedule. The last one before a reinstallation or a restore is kept in addition
  deadlineSeconds: 10800 # a job that takes longer is stopped, so that its schedule continues
  size: "" # must hold keepLast + 1 snapshots per schedule, plus one. If empty, 30Gi, and an existing volume keeps its size
  className: "" # if empty, storage.className. An existing volume keeps its class
  # nodeSelector: {} # replaces the nodeSelector above for the backup jobs

  # age public keys (age1...). If set, backups are encrypted, in the volume or in the bucket. A restore needs one of the private keys.
  # To end the encryption, also choose another s3.url, or rename the schedules of a volume.
  recipients: []

  # An S3 bucket in place of the volume. See docs/containers.md#back-up-to-an-s3-bucket.
  s3:
    url: "" # s3://BUCKET/PREFIX. Snapshots are stored in PREFIX/snapshots/SCHEDULE
    endpoint: "" # such as https://s3.example.com. If empty, Amazon S3
    region: ""
    caConfigMap: "" # for an endpoint with a private CA: a ConfigMap with the key ca.crt
    # For the credentials, set one of these three values.
    existingSecret: "" # a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    serviceAccountAnnotations: {} # for web identity, such as {eks.amazonaws.com/role-arn: ARN}. The account is RELEASE-backup
    instanceRole: false # get the role of the node or the container from the metadata service

  # A continuous backup in PREFIX/continuous, for point-in-time restore. It needs s3.url, and serves Prometheus metrics on port 2382.
  continuous:
    enabled: false
    interval: 10s # time between uploads, from 1s to 10s
    keep: 7d # retention period, or forever
