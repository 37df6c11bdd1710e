{{- /* The pod template of a backup job, without its containers and volumes. */}}
{{- define "backupPod" -}}
metadata:
  labels:
    {{- include "labels" . | nindent 4 }}
    app.kubernetes.io/component: backup
spec:
  restartPolicy: OnFailure
  {{- include "backupPodSettings" . | nindent 2 }}
{{- end }}

{{- /* The fields of the pod spec that the jobs and the continuous backup share. */}}
{{- define "backupPodSettings" -}}
{{- if include "bucket" . -}}
serviceAccountName: {{ .Release.Name }}-backup
{{ end -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .Values.omitUserIDs }}
  {{- include "userIDs" . | nindent 2 }}
  {{- end }}
  seccompProfile:
    type: RuntimeDefault
{{- with ternary .Values.backup.nodeSelector .Values.nodeSelector (hasKey .Values.backup "nodeSelector") }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* backup.s3.url without a trailing slash. It is empty if the backups go to the volume. */}}
{{- define "bucket" }}{{ (.Values.backup.s3).url | default "" | trimSuffix "/" }}{{ end }}

{{- /* The rest of a pod spec: the last fields of its container, which are indented by four spaces, and its volumes. */}}
{{- define "backupContainer" }}
{{- $tls := include "clientTLS" . | fromJson }}
{{- $bucket := include "bucket" . }}
{{- $s3 := ternary .Values.backup.s3 dict (ne $bucket "") }}
{{- $temp := or $bucket .Values.backup.recipients }}
{{- "    " }}env:
      - name: QUORUMCTL_ENDPOINTS
        value: {{ include "clientScheme" . }}://{{ if .Values.clusterDomain }}{{ include "serviceHost" . }}{{ else }}{{ .Release.Name }}{{ end }}:2379
      {{- with $tls }}
      {{- include "quorumctlTLS" . | nindent 6 }}
      {{- end }}
      {{- with .Values.rootPassword }}
      {{- include "quorumctlLogin" . | nindent 6 }}
      {{- end }}
      {{- if $temp }}
      - name: TMPDIR
        value: /tmp
      {{- end }}
      {{- with .Values.backup.recipients }}
      - name: QUORUMCTL_RECIPIENT
        value: {{ join "," . | quote }}
      {{- end }}
      {{- if .historyKey }}
      - name: QUORUMCTL_HISTORY_KEY_FILE
        value: /history/key
      {{- end }}
      {{- if $s3.instanceRole }}
      - name: QUORUMCTL_S3_INSTANCE_ROLE
        value: "true"
      {{- end }}
      {{- with $s3.endpoint }}
      - name: AWS_ENDPOINT_URL
        value: {{ quote . }}
      {{- end }}
      {{- with $s3.region }}
      - name: AWS_REGION
        value: {{ quote . }}
      {{- end }}
      {{- if $s3.caConfigMap }}
      - name: AWS_CA_BUNDLE
        value: /s3-ca/ca.crt
      {{- end }}
    {{- with $s3.existingSecret }}
    envFrom:
      - secretRef:
          name: {{ quote . }}
    {{- end }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
    volumeMounts:
      {{- if not $bucket }}
      - name: backups
        mountPath: /backups
      {{- end }}
      {{- if $temp }}
      - name: tmp
        mountPath: /tmp
      {{- end }}
      {{- if $s3.caConfigMap }}
      - name: s3-ca
        mountPath: /s3-ca
        readOnly: true
      {{- end }}
      {{- if .historyKey }}
      - {name: history, mountPath: /history, readOnly: true}
      {{- end }}
      {{- if $tls.secret }}
      {{- include "tlsMount" $tls | nindent 6 }}
      {{- end }}
volumes:
  {{- if not $bucket }}
  - name: backups
    persistentVolumeClaim:
      claimName: {{ .Release.Name }}-backups
  {{- end }}
  {{- if $temp }}
  - name: tmp
    emptyDir: {}
  {{- end }}
  {{- with $s3.caConfigMap }}
  - name: s3-ca
    configMap:
      name: {{ quote . }}
  {{- end }}
  {{- with .historyKey }}
  - {name: history, secret: {secretName: {{ . }}}}
  {{- end }}
  {{- if $tls.secret }}
  {{- include "tlsVolume" $tls | nindent 2 }}
  {{- end }}
{{- end }}
