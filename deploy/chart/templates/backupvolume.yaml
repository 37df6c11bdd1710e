{{- if and .Values.backup.schedules (not (include "bucket" .)) -}}
# The volume for snapshots, with one directory per schedule.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backups
  labels:
    {{- include "labels" . | nindent 4 }}
  annotations:
    # Helm, Argo CD and Flux keep the backups when the other objects are removed.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  accessModes: [ReadWriteOnce]
  {{- /* The class of an existing claim cannot be changed, and its size only with some classes. */}}
  {{- $existing := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print .Release.Name "-backups") }}
  {{- with .Values.backup.className | default (dig "spec" "storageClassName" "" $existing) | default .Values.storage.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.backup.size | default (dig "spec" "resources" "requests" "storage" "30Gi" $existing) }}
{{- end }}
