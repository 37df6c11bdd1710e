# Draining nodes evicts at most one member at a time, and only while the other members are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "memberLabels" . | nindent 6 }}
---
{{- $namespaces := include "clientNamespaces" . | fromJsonArray }}
# Without mTLS or users, access to the client port or the peer port allows reading and modifying all data.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "networkPolicy" . }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "memberLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: client
      {{- if not (has "*" $namespaces) }}
      from:
        - podSelector: {} # all pods of this namespace
        {{- with without $namespaces .Release.Namespace }}
        - namespaceSelector:
            matchExpressions:
              - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
        {{- end }}
      {{- end }}
    - ports:
        - port: metrics
    - ports:
        - port: peer
      from:
        - podSelector:
            matchLabels:
              {{- include "memberLabels" . | nindent 14 }}
