# Restores a snapshot into the volume of the first member, from which the other members copy the data.
# See docs/containers.md#restore-a-statefulset-from-a-snapshot.
# Copy nodeSelector, tolerations, imagePullSecrets and the user IDs from the StatefulSet if you changed them there.
apiVersion: batch/v1
kind: Job
metadata:
  name: quorumkv-restore
spec:
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restore
          image: quorumkv
          imagePullPolicy: IfNotPresent
          command:
            - /usr/local/bin/quorumctl
            - snapshot
            - restore
            - /backups/hourly # a schedule's directory for its newest snapshot, one file in it, or an s3:// URL
            - --data-dir=/var/lib/quorumkv/data
            - --name=quorumkv-0
            # With TLS, use https:// in both URLs.
            - --initial-cluster=quorumkv-0=http://quorumkv-0.quorumkv-peers.$(POD_NAMESPACE).svc:2380
            - --initial-advertise-peer-urls=http://quorumkv-0.quorumkv-peers.$(POD_NAMESPACE).svc:2380
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: TMPDIR
              value: /tmp
          envFrom:
            - secretRef:
                name: quorumkv-restore-env # for a bucket or an encrypted backup
                optional: true
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorumkv
            - name: tmp
              mountPath: /tmp
            - name: files
              mountPath: /restore
              readOnly: true
            - name: backups # remove this mount to restore from a bucket
              mountPath: /backups
              readOnly: true
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-quorumkv-0
        - name: tmp
          emptyDir: {}
        - name: files
          secret:
            secretName: quorumkv-restore-files # the age identity, and the CA certificate if the bucket has a private CA
            defaultMode: 0440
            optional: true
        - name: backups # remove this volume to restore from a bucket
          persistentVolumeClaim:
            claimName: quorumkv-backups
