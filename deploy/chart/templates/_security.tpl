{{- /*
The TLS settings of the client port and the peer port as JSON, from tlsSecret or from clientTLS and peerTLS. They are empty for a port
without TLS. The templates below take them as their argument.
*/}}
{{- define "clientTLS" }}{{ include "portTLS" (dict "port" "client" "flag" "--" "own" .Values.clientTLS "shared" .Values.tlsSecret) }}{{ end }}
{{- define "peerTLS" }}{{ include "portTLS" (dict "port" "peer" "flag" "--peer-" "own" .Values.peerTLS "shared" .Values.tlsSecret) }}{{ end }}

{{- define "portTLS" }}
{{- $tls := dict "flag" .flag "certFilename" "tls.crt" "keyFilename" "tls.key" }}
{{- if and .shared .own }}
{{- fail (printf "tlsSecret and %sTLS are both set. Use tlsSecret for both ports, or clientTLS and peerTLS" .port) }}
{{- else if .shared }}
{{- merge $tls (dict "volume" "tls" "secret" .shared "caFilename" "ca.crt" "clientCertAuth" true) | toJson }}
{{- else if .own }}
{{- mergeOverwrite $tls .own (dict "volume" (print .port "-tls")) | toJson }}
{{- else }}
{{- dict | toJson }}
{{- end }}
{{- end }}

{{- define "clientScheme" }}{{ if or .Values.tlsSecret .Values.clientTLS }}https{{ else }}http{{ end }}{{ end }}
{{- define "peerScheme" }}{{ if or .Values.tlsSecret .Values.peerTLS }}https{{ else }}http{{ end }}{{ end }}

{{- define "tlsFlags" -}}
{{- if .auto -}}
- {{ .flag }}auto-tls
{{- else -}}
- {{ .flag }}cert-file=/{{ .volume }}/{{ .certFilename }}
- {{ .flag }}key-file=/{{ .volume }}/{{ .keyFilename }}
{{- if .caFilename }}
- {{ .flag }}trusted-ca-file=/{{ .volume }}/{{ .caFilename }}
{{- end }}
{{- if .clientCertAuth }}
- {{ .flag }}client-cert-auth
{{- end }}
{{- end }}
{{- end }}

{{- define "tlsMount" -}}
- name: {{ .volume }}
  mountPath: /{{ .volume }}
  readOnly: true
{{- end }}

{{- define "tlsVolume" -}}
- name: {{ .volume }}
  secret:
    secretName: {{ .secret }}
    defaultMode: 0440
{{- end }}

{{- /* The environment of quorumctl. Without a CA, it trusts the members' own certificate. */}}
{{- define "quorumctlTLS" -}}
{{- if .auto -}}
- name: QUORUMCTL_INSECURE_SKIP_TLS_VERIFY
  value: "true"
{{- else -}}
- name: QUORUMCTL_CACERT
  value: /{{ .volume }}/{{ .caFilename | default .certFilename }}
{{- if .caFilename }}
- name: QUORUMCTL_CERT
  value: /{{ .volume }}/{{ .certFilename }}
- name: QUORUMCTL_KEY
  value: /{{ .volume }}/{{ .keyFilename }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The argument is the value rootPassword. */}}
{{- define "quorumctlLogin" -}}
- name: QUORUMCTL_USER
  value: root
- name: QUORUMCTL_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ .secret }}
      key: {{ .key | default "password" }}
{{- end }}
