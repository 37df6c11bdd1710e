{{- /* The pod template of a job that mounts the backup volume, without its containers and volumes. */}}
{{- define "backupPod" -}}
metadata:
  labels:
    {{- include "labels" . | nindent 4 }}
    app.kubernetes.io/component: backup
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    {{- if not .Values.omitUserIDs }}
    {{- include "userIDs" . | nindent 4 }}
    {{- end }}
    seccompProfile:
      type: RuntimeDefault
  {{- with ternary .Values.backup.nodeSelector .Values.nodeSelector (hasKey .Values.backup "nodeSelector") }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
