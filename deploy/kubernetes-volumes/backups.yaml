# Generated from deploy/chart by `make manifests`.
# The volume for snapshots, with one directory per schedule.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorumkv-backups
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
  annotations:
    # Helm, Argo CD and Flux keep the backups when the other objects are removed.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 30Gi
