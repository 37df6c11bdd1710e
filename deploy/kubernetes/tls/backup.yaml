# Generated from deploy/chart by `make manifests`.
# These jobs need the volume in deploy/kubernetes-volumes/backups.yaml.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumkv-backup-daily
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  schedule: "20 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job whose pod cannot start never fails by itself, and would block the schedule even after the CronJob is corrected.
      activeDeadlineSeconds: 10800
      template:
        metadata:
          labels:
            app.kubernetes.io/name: quorumkv
            app.kubernetes.io/instance: quorumkv
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: OnFailure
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
            - name: save
              image: quorumkv
              imagePullPolicy: IfNotPresent
              command: [/usr/local/bin/quorumctl, snapshot, save, "/backups/daily", --keep-last=3]
              env:
                - name: QUORUMCTL_ENDPOINTS
                  value: https://quorumkv:2379
                - name: QUORUMCTL_CACERT
                  value: /tls/ca.crt
                - name: QUORUMCTL_CERT
                  value: /tls/tls.crt
                - name: QUORUMCTL_KEY
                  value: /tls/tls.key
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tls
                  mountPath: /tls
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: quorumkv-backups
            - name: tls
              secret:
                secretName: quorumkv-tls
                defaultMode: 0440
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumkv-backup-hourly
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  schedule: "10 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job whose pod cannot start never fails by itself, and would block the schedule even after the CronJob is corrected.
      activeDeadlineSeconds: 10800
      template:
        metadata:
          labels:
            app.kubernetes.io/name: quorumkv
            app.kubernetes.io/instance: quorumkv
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: OnFailure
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
            - name: save
              image: quorumkv
              imagePullPolicy: IfNotPresent
              command: [/usr/local/bin/quorumctl, snapshot, save, "/backups/hourly", --keep-last=3]
              env:
                - name: QUORUMCTL_ENDPOINTS
                  value: https://quorumkv:2379
                - name: QUORUMCTL_CACERT
                  value: /tls/ca.crt
                - name: QUORUMCTL_CERT
                  value: /tls/tls.crt
                - name: QUORUMCTL_KEY
                  value: /tls/tls.key
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tls
                  mountPath: /tls
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: quorumkv-backups
            - name: tls
              secret:
                secretName: quorumkv-tls
                defaultMode: 0440
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumkv-backup-weekly
  labels:
    app.kubernetes.io/name: quorumkv
    app.kubernetes.io/instance: quorumkv
spec:
  schedule: "30 4 * * 0"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job whose pod cannot start never fails by itself, and would block the schedule even after the CronJob is corrected.
      activeDeadlineSeconds: 10800
      template:
        metadata:
          labels:
            app.kubernetes.io/name: quorumkv
            app.kubernetes.io/instance: quorumkv
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: OnFailure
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
            - name: save
              image: quorumkv
              imagePullPolicy: IfNotPresent
              command: [/usr/local/bin/quorumctl, snapshot, save, "/backups/weekly", --keep-last=3]
              env:
                - name: QUORUMCTL_ENDPOINTS
                  value: https://quorumkv:2379
                - name: QUORUMCTL_CACERT
                  value: /tls/ca.crt
                - name: QUORUMCTL_CERT
                  value: /tls/tls.crt
                - name: QUORUMCTL_KEY
                  value: /tls/tls.key
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tls
                  mountPath: /tls
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: quorumkv-backups
            - name: tls
              secret:
                secretName: quorumkv-tls
                defaultMode: 0440
