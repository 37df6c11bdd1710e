{{- $continuous := .Values.backup.continuous | default dict }}
{{- if $continuous.enabled }}
{{- $historyKey := empty .Values.backup.recipients | ternary "" (print .Release.Name "-backup-history") }}
{{- $bucket := include "bucket" . | required "backup.continuous.enabled needs a bucket. Set backup.s3.url" -}}
# The continuous backup. During an update, the new pod waits as a spare until the old pod has stopped.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-backup
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "labels" . | nindent 6 }}
      app.kubernetes.io/component: continuous-backup
  template:
    metadata:
      labels:
        {{- include "labels" . | nindent 8 }}
        app.kubernetes.io/component: continuous-backup
    spec:
      {{- include "backupPodSettings" . | nindent 6 }}
      containers:
        - name: backup
          image: {{ .Values.image }}
          imagePullPolicy: IfNotPresent
          command:
            - /usr/local/bin/quorumctl
            - backup
            - run
            - {{ printf "--to=%s/continuous" $bucket | quote }}
            - --listen-metrics=0.0.0.0:2382
            {{- with $continuous.interval }}
            - --interval={{ . }}
            {{- end }}
            {{- with $continuous.keep }}
            - --keep={{ . }}
            {{- end }}
          ports:
            # The name differs from the members' port, so that a scrape job for members does not select this pod.
            - name: backup-metrics
              containerPort: 2382
      {{- include "backupContainer" (dict "Values" .Values "Release" .Release "historyKey" $historyKey) | nindent 6 }}
{{- if $historyKey }}
---
# With this key, the encrypted backup continues its chain after a restart. It is generated once, and a restore does not need it.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $historyKey }}
  labels:
    {{- include "labels" . | nindent 4 }}
data:
  key: {{ lookup "v1" "Secret" .Release.Namespace $historyKey | dig "data" "key" (randAlphaNum 32 | b64enc) }}
{{- end }}
{{- end }}
