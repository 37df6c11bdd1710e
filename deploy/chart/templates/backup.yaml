{{- $bucket := include "bucket" . }}
{{- $parent := empty $bucket | ternary "/backups/" (print $bucket "/snapshots/") }}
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
              command: [/usr/local/bin/quorumctl, snapshot, save, {{ print $parent $name | quote }}, --keep-last={{ .Values.backup.keepLast | default 3 | int }}]
          {{- include "backupContainer" . | nindent 10 }}
{{- end }}
{{- end }}
