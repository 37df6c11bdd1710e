{{- $clientTLS := include "clientTLS" . | fromJson }}
{{- $peerTLS := include "peerTLS" . | fromJson }}
{{- $secrets := dict }}
{{- range list $clientTLS $peerTLS }}{{ if .secret }}{{ $_ := set $secrets .volume . }}{{ end }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "labels" . | nindent 4 }}
spec:
  serviceName: {{ include "peerService" . }}
  replicas: {{ .Values.replicas }}
  # The members bootstrap the cluster together. An update restarts one pod at a time, from the highest number down. Before Kubernetes 1.37 it
  # does so even if a pod with a lower number is down, which loses quorum: update only while all members are ready and none is a learner.
  podManagementPolicy: Parallel
  # A replacement member is promoted some seconds after it is ready. Updates before Kubernetes 1.34 do not wait for this time.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "memberLabels" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A member needs up to 10 s to transfer leadership and finish requests. SIGKILL loses no acknowledged write.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.omitUserIDs }}
        {{- include "userIDs" . | nindent 8 }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Spread the members evenly over nodes and, if possible, over zones.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "memberLabels" . | nindent 14 }}
        {{- /* Helm 3 and kubectl apply merge this list by topologyKey, so each key may appear only once. */}}
        - topologyKey: topology.kubernetes.io/zone
          {{- if .Values.requireZones }}
          # No zone gets more members than the cluster can lose. With minDomains as high as the number of members, the skew of a zone is
          # its number of members, so the limit is the same while another zone is down.
          maxSkew: {{ div (sub .Values.replicas 1) 2 | max 1 }}
          minDomains: {{ .Values.replicas }}
          whenUnsatisfiable: DoNotSchedule
          {{- else }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels:
              {{- include "memberLabels" . | nindent 14 }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: quorumkv
          image: {{ .Values.image }}
          imagePullPolicy: IfNotPresent
          args:
            - --name=$(POD_NAME)
            - --listen-client-urls={{ include "clientScheme" . }}://0.0.0.0:2379
            - --advertise-client-urls={{ include "clientScheme" . }}://$(POD_NAME).{{ include "memberDomain" . }}:2379
            - --listen-peer-urls={{ include "peerScheme" . }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ include "peerScheme" . }}://$(POD_NAME).{{ include "memberDomain" . }}:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- if eq (.Values.initialClusterState | default "auto") "auto" }}
            # Bootstrap the cluster if all these members are empty, otherwise join it. A pod that lost its volume replaces its old member.
            - --initial-cluster={{ include "members" . }}
            - --initial-cluster-state=auto
            - --replace
            {{- else }}
            # Never bootstrap a cluster: the volumes must already have data.
            - --initial-cluster={{ include "members" . }}
            - --initial-cluster-state=existing
            {{- end }}
            {{- range compact (list $clientTLS $peerTLS) }}
            {{- include "tlsFlags" . | nindent 12 }}
            {{- end }}
            {{- range .Values.args }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Kubernetes 1.35 and later copy this label from the node. Without the label, the member has no zone.
            - name: QUORUMKV_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- with .Values.leaderPriority }}
            - name: QUORUMKV_LEADER_PRIORITY
              value: {{ include "leaderPriority" . | quote }}
            {{- end }}
            {{- if $clientTLS }}
            # For `kubectl exec {{ .Release.Name }}-0 -- quorumctl ...`
            - name: QUORUMCTL_ENDPOINTS
              value: https://$(POD_NAME).{{ include "memberDomain" . }}:2379
            {{- include "quorumctlTLS" $clientTLS | nindent 12 }}
            {{- end }}
            {{- with .Values.rootPassword }}
            {{- include "quorumctlLogin" . | nindent 12 }}
            {{- end }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # Checks only that the process responds. It passes without a quorum and during a repair, when a restart would not help.
          livenessProbe:
            httpGet:
              path: /livez?exclude=serializable_read
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A member responds only after it has loaded its data or reached its peers, which can take a long time.
          startupProbe:
            httpGet:
              path: /livez?exclude=serializable_read
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          # Checks that the member can serve clients, which requires a quorum.
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorumkv
            {{- range $secrets }}
            {{- include "tlsMount" . | nindent 12 }}
            {{- end }}
      {{- with $secrets }}
      volumes:
        {{- range . }}
        {{- include "tlsVolume" . | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
