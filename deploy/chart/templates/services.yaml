# The endpoint for clients inside Kubernetes: {{ .Release.Name }}:2379
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  selector:
    {{- include "memberLabels" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
      targetPort: client
---
# Gives each member a stable DNS name. Names are published before pods are ready, because members need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "peerService" . }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "memberLabels" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
      targetPort: client
    - name: peer
      port: 2380
      targetPort: peer
    - name: metrics
      port: 2381
      targetPort: metrics
