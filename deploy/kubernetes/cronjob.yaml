# A Weir job as hourly runs, with checkpoints on a volume; see docs/operate/backfills.md.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: visits
spec:
  schedule: "0 * * * *"
  # A second run would find the checkpoint directory locked, and fail.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # The job restarts itself after a failure, without a limit. The deadline ends such a run and marks it as
      # failed. A run that only has a long backlog takes a final snapshot, and the next run continues.
      activeDeadlineSeconds: 3300
      backoffLimit: 3
      podReplacementPolicy: Failed # The next pod waits until the last one has released the directory.
      template:
        metadata:
          labels: {app.kubernetes.io/name: visits}
        spec:
          restartPolicy: Never
          # This must cover the final snapshot, and execution.stop.timeout (25 s) if the stop is blocked.
          terminationGracePeriodSeconds: 120
          automountServiceAccountToken: false
          # A service whose name begins with "weir" would add WEIR_ variables, which the job reads as options.
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: job
              image: visits:1
              args:
                - run
                - --until-caught-up
                - --checkpoint-dir=/var/lib/visits/checkpoints
                - --checkpoint-interval=1m
                - --parallelism=2 # The default is the CPU limit or, without one, all CPUs of the node.
                - --http=off
                - --log-format=json
                - --input=/var/lib/visits/input # This is a flag of the placeholder job.
              env:
                - {name: WEIR_STATE_BACKEND_LSM_DIR, value: /var/lib/visits/lsm}
              resources:
                requests: {cpu: "2", memory: 2Gi}
                limits: {memory: 2Gi} # The default limits of state are shares of this value.
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              terminationMessagePolicy: FallbackToLogsOnError
              volumeMounts:
                - {name: data, mountPath: /var/lib/visits}
                - {name: data, mountPath: /var/lib/visits/input, subPath: input} # This creates the directory on a new volume.
                - {name: tmp, mountPath: /tmp}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: visits-data}
            - name: tmp # The heap backend downloads a remote snapshot here, so a sizeLimit could evict the pod.
              emptyDir: {}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: visits-data
spec:
  accessModes: [ReadWriteOnce]
  # storageClassName: fast-ssd # See docs/operate/deploy.md#choose-the-disk.
  resources:
    requests: {storage: 20Gi}
