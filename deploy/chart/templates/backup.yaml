{{- $bucket := include "bucket" . }}
{{- if $bucket -}}
# The identity of the backup pods for web identity and container roles. It has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-backup
  labels:
    {{- include "labels" . | nindent 4 }}
  {{- with .Values.backup.s3.serviceAccountAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- else if .Values.backup.schedules -}}
# A separate volume for snapshots, with one file per schedule. A new snapshot replaces the previous file only after it is complete.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backups
  labels:
    {{- include "labels" . | nindent 4 }}
  annotations:
    # Helm keeps this volume when the release is uninstalled. `kubectl delete -f` on this file deletes it, with all backups.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- /* The class of an existing claim cannot be changed. */}}
  {{- $existing := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print .Release.Name "-backups") }}
  {{- with .Values.backup.className | default (dig "spec" "storageClassName" "" $existing) | default .Values.storage.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.backup.size }}
{{- end }}
{{- range $name, $schedule := .Values.backup.schedules }}
{{- with $ }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup-{{ $name }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  schedule: {{ $schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job whose pod cannot start never fails by itself, and would block the schedule even after the CronJob is corrected.
      activeDeadlineSeconds: {{ .Values.backup.deadlineSeconds | default 10800 | int }}
      template:
        {{- include "backupPod" . | nindent 8 }}
          containers:
            - name: save
              image: {{ .Values.image }}
              imagePullPolicy: IfNotPresent
              command: [/usr/local/bin/quorumctl, snapshot, save, {{ if $bucket }}{{ printf "%s/snapshots/%s.db" $bucket $name | quote }}{{ else }}/backups/{{ $name }}.db{{ end }}]
          {{- include "backupContainer" . | nindent 10 }}
{{- end }}
{{- end }}
