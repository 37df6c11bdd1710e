{{- define "bindPod" -}}
{{ include "backupPod" . }}
  containers:
    - name: bind
      image: {{ .Values.image }}
      imagePullPolicy: IfNotPresent
      command: [/usr/local/bin/quorumctl, version]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: backups
          mountPath: /backups
  volumes:
    - name: backups
      persistentVolumeClaim:
        claimName: {{ .Release.Name }}-backups
{{- end }}

{{- if and .Values.backup.schedules (not (include "bucket" .)) -}}
# `helm install --wait` waits until every claim is bound, and most storage classes bind a claim only when a pod uses it. This job mounts the
# backup volume once. It saves no snapshot, because the volume may hold the backups of an earlier installation.
apiVersion: batch/v1
kind: Job
metadata:
  # A job's pod template is immutable, so a changed template gets a new name.
  name: {{ .Release.Name }}-backup-bind-{{ include "bindPod" . | sha256sum | trunc 8 }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  template:
    {{- include "bindPod" . | nindent 4 }}
{{- end }}
