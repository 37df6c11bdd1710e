{{- define "networkPolicy" }}{{ .Release.Name }}-members{{ end }}

{{- /*
The namespaces that may connect to the client port, as a JSON list. The release's own is always admitted, and "*" admits every source.

Without the value clientNamespaces, a port that requires no certificate admits only the release's namespace. rootPassword does not change
that, because a new cluster has no users. That default must not disconnect the clients of an existing cluster.
*/}}
{{- define "clientNamespaces" }}
{{- if .Values.clientNamespaces }}
{{- toJson .Values.clientNamespaces }}
{{- else if (include "clientTLS" . | fromJson).caFilename }}
{{- list "*" | toJson }}
{{- else if not (include "mayHaveOtherClients" .) }}
{{- list .Release.Namespace | toJson }}
{{- else if and .Values.rootPassword (not (include "admittedSources" .)) }}
{{- list "*" | toJson }}
{{- else }}
{{- fail (printf `clientNamespaces is not set, and the client port requires no certificate, so only the namespace %[1]s would be admitted. That could disconnect clients of the existing cluster. Nothing was changed.
Repeat the command with the namespaces of all clients, separated by commas, or with * to admit every source, and keep that value:
  --set 'clientNamespaces={%[1]s}'` .Release.Namespace) }}
{{- end }}
{{- end }}

{{- /* Empty for a new cluster, and for a release that already admits only its own namespace. */}}
{{- define "mayHaveOtherClients" }}
{{- $takeover := eq (.Values.initialClusterState | default "auto") "existing" }}
{{- $volume := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" .Release.Name) }}
{{- if or .Release.IsUpgrade $takeover $volume }}
{{- if ne (include "admittedSources" .) `[{"podSelector":{}}]` }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The sources to which the installed NetworkPolicy restricts the client port, as JSON. Empty if the port is not restricted. */}}
{{- define "admittedSources" }}
{{- $policy := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace (include "networkPolicy" .) }}
{{- with dig "spec" "ingress" list $policy }}{{ with (first .).from }}{{ toJson . }}{{ end }}{{ end }}
{{- end }}
