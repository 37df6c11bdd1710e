{{- /* Newer values have their defaults here too, because `helm upgrade --reuse-values` does not read values.yaml. */}}

{{- define "labels" -}}
app.kubernetes.io/name: quorumkv
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "memberLabels" -}}
{{ include "labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "peerService" }}{{ .Release.Name }}-{{ .Values.peerServiceSuffix | default "peers" }}{{ end }}

{{- define "serviceDomain" }}svc{{ with .Values.clusterDomain }}.{{ . }}{{ end }}{{ end }}

{{- /* A member's DNS name is its pod name, followed by this domain. */}}
{{- define "memberDomain" }}{{ include "peerService" . }}.$(POD_NAMESPACE).{{ include "serviceDomain" . }}{{ end }}

{{- define "serviceHost" }}{{ .Release.Name }}.{{ .Release.Namespace }}.{{ include "serviceDomain" . }}{{ end }}

{{- /* All members with which the cluster begins. */}}
{{- define "members" }}
{{- range $i := until (int .Values.replicas) }}
{{- if $i }},{{ end }}
{{- $.Release.Name }}-{{ $i }}={{ include "peerScheme" $ }}://{{ $.Release.Name }}-{{ $i }}.{{ include "memberDomain" $ }}:2380
{{- end }}
{{- end }}

{{- define "userIDs" }}
{{- $id := .Values.userID | default 65532 | int64 -}}
runAsUser: {{ $id }}
runAsGroup: {{ $id }}
fsGroup: {{ $id }}
{{- end }}
