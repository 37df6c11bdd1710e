{{- $continuous := .Values.backup.continuous | default dict }}
{{- if $continuous.enabled }}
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
      {{- include "backupContainer" . | nindent 6 }}
{{- end }}
