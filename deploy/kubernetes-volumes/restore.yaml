# The first member's volume, which the job in deploy/kubernetes/restore fills. Copy storageClassName from the StatefulSet if you set it there.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-quorumkv-0
  labels: # as on the claims that the StatefulSet creates
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
    app.kubernetes.io/component: member
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi # as in the StatefulSet
