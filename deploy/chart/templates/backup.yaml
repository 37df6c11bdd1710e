{{- $tls := include "clientTLS" . | fromJson }}
{{- if .Values.backup.schedules -}}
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
      template:
        {{- include "backupPod" . | nindent 8 }}
          containers:
            - name: save
              image: {{ .Values.image }}
              imagePullPolicy: IfNotPresent
              command: [/usr/local/bin/quorumctl, snapshot, save, /backups/{{ $name }}.db]
              env:
                - name: QUORUMCTL_ENDPOINTS
                  value: {{ include "clientScheme" . }}://{{ if .Values.clusterDomain }}{{ include "serviceHost" . }}{{ else }}{{ .Release.Name }}{{ end }}:2379
                {{- with $tls }}
                {{- include "quorumctlTLS" . | nindent 16 }}
                {{- end }}
                {{- with .Values.rootPassword }}
                {{- include "quorumctlLogin" . | nindent 16 }}
                {{- end }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                {{- if $tls.secret }}
                {{- include "tlsMount" $tls | nindent 16 }}
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ .Release.Name }}-backups
            {{- if $tls.secret }}
            {{- include "tlsVolume" $tls | nindent 12 }}
            {{- end }}
{{- end }}
{{- end }}
{{- end }}
