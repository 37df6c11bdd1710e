# Generated from deploy/chart by `make manifests`.
# The endpoint for clients inside Kubernetes: quorumkv:2379
apiVersion: v1
kind: Service
metadata:
  name: quorumkv
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  selector:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
    app.kubernetes.io/component: member
  ports:
    - name: client
      port: 2379
      targetPort: client
---
# Gives each member a stable DNS name. Names are published before pods are ready, because members need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: quorumkv-peers
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
    app.kubernetes.io/component: member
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
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorumkv
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  serviceName: quorumkv-peers
  replicas: 3
  # The members bootstrap the cluster together. An update restarts one pod at a time, from the highest number down. Before Kubernetes 1.37 it
  # does so even if a pod with a lower number is down, which loses quorum: update only while all members are ready and none is a learner.
  podManagementPolicy: Parallel
  # A replacement member is promoted some seconds after it is ready. Updates before Kubernetes 1.34 do not wait for this time.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: quorumkv
      app.kubernetes.io/instance: quorumkv
      app.kubernetes.io/component: member
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorumkv
        app.kubernetes.io/instance: quorumkv
        app.kubernetes.io/component: member
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A member needs up to 10 s to transfer leadership and finish requests. SIGKILL loses no acknowledged write.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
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
              app.kubernetes.io/name: quorumkv
              app.kubernetes.io/instance: quorumkv
              app.kubernetes.io/component: member
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorumkv
              app.kubernetes.io/instance: quorumkv
              app.kubernetes.io/component: member
      containers:
        - name: quorumkv
          image: quorumkv
          imagePullPolicy: IfNotPresent
          args:
            - --name=$(POD_NAME)
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).quorumkv-peers.$(POD_NAMESPACE).svc:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).quorumkv-peers.$(POD_NAMESPACE).svc:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            # Bootstrap the cluster if all these members are empty, otherwise join it. A pod that lost its volume replaces its old member.
            - --initial-cluster=quorumkv-0=http://quorumkv-0.quorumkv-peers.$(POD_NAMESPACE).svc:2380,quorumkv-1=http://quorumkv-1.quorumkv-peers.$(POD_NAMESPACE).svc:2380,quorumkv-2=http://quorumkv-2.quorumkv-peers.$(POD_NAMESPACE).svc:2380
            - --initial-cluster-state=auto
            - --replace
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
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorumkv
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
---
# Draining nodes evicts at most one member at a time, and only while the other members are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorumkv
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorumkv
      app.kubernetes.io/instance: quorumkv
      app.kubernetes.io/component: member
---
# Without mTLS or users, access to the client port or the peer port allows reading and modifying all data.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorumkv-members
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorumkv
      app.kubernetes.io/instance: quorumkv
      app.kubernetes.io/component: member
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: client
      from:
        - podSelector: {} # all pods of this namespace
    - ports:
        - port: metrics
    - ports:
        - port: peer
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorumkv
              app.kubernetes.io/instance: quorumkv
              app.kubernetes.io/component: member
