# `make image` makes the image. Push it to a registry that the nodes reach, and name it here.
image: quorumkv
imagePullSecrets: [] # for a private registry: [{name: SECRET}]

# Members. Three survive the loss of one, five that of two.
replicas: 3

storage:
  size: 10Gi # four times the quota for live data, which is 2 GiB by default, and 2 GiB more
  className: "" # empty: the cluster's default. Volumes on local SSDs are the fastest

# Secret with ca.crt, tls.crt and tls.key, in the form of cert-manager. Empty: no TLS, and who reaches the pods can read and change everything.
tlsSecret: ""

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# More flags of quorumkv, such as --auto-compaction-retention=24
args: []

# For the members and the backup jobs.
nodeSelector: {}
tolerations: []

# true leaves out runAsUser, runAsGroup and fsGroup (65532), for platforms that assign them, such as OpenShift.
omitUserIDs: false

# `helm upgrade` fails while so many members are down that restarting one more would lose quorum. true skips this check.
upgradeWhileDegraded: false

# Snapshots of all keys, in a volume of their own. Each schedule has one file, which it replaces. Should the cluster lose everything and begin
# anew, the older files still have the data. Without schedules there are no backups: --set backup.schedules=null
backup:
  schedules:
    hourly: "10 * * * *"
    daily: "20 3 * * *"
    weekly: "30 4 * * 0"
  size: 10Gi # one snapshot more than there are files must fit
  className: "" # empty: storage.className. An existing volume keeps its class
  # nodeSelector: {} # replaces the nodeSelector above for the backup jobs
