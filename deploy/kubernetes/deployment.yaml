# A Weir job as a leader and a standby, with checkpoints on S3; see docs/operate/deploy.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: visits
spec:
  replicas: 2
  # The update stops an old pod only when a new one has copied the state, and has found that it can restore it.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  minReadySeconds: 15
  selector:
    matchLabels: {app.kubernetes.io/name: visits}
  template:
    metadata:
      labels: {app.kubernetes.io/name: visits}
      annotations: # For a Prometheus that discovers pods by annotation; otherwise see podmonitor.yaml.
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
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
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: visits}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: job
          image: visits:1
          args:
            - run
            - --standby
            - --checkpoint-dir=s3://my-bucket/weir
            - --state-backend=lsm
            - --checkpoint-interval=10s
            - --parallelism=2 # The default is the CPU limit or, without one, all CPUs of the node.
            - --http=127.0.0.1:8081 # Reachable only through kubectl port-forward.
            - --metrics=0.0.0.0:9464
            - --log-format=json
          env:
            - {name: WEIR_HTTP_TOKEN_FILE, value: /etc/visits/token}
            - {name: WEIR_STATE_BACKEND_LSM_DIR, value: /var/cache/visits/lsm}
            - {name: WEIR_EXECUTION_CHECKPOINTING_LOCAL_COPY_DIR, value: /var/cache/visits/copy}
          envFrom: # AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless the pod has a role.
            - secretRef: {name: visits-s3}
          ports:
            - {name: metrics, containerPort: 9464}
          # /healthz also answers during a long restore, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz?standby=true&warm=true&compatible=true", port: metrics}
            timeoutSeconds: 5
            periodSeconds: 5
          resources:
            requests: {cpu: "2", memory: 2Gi, ephemeral-storage: 1Gi}
            limits: {memory: 2Gi} # The default limits of state are shares of this value.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: cache, mountPath: /var/cache/visits} # Hard links between lsm and the copy need one mount.
            - {name: token, mountPath: /etc/visits, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: cache # It lives as long as the pod. Filling an emptyDir instead would make the node evict pods.
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                # storageClassName: fast-ssd # See docs/operate/deploy.md#choose-the-disk.
                resources:
                  requests: {storage: 35Gi} # See docs/operate/costs.md#disk.
        - name: token
          secret: {secretName: visits-token, defaultMode: 0440}
        - name: tmp # The heap backend downloads a remote snapshot here, so a sizeLimit could evict the pod.
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: visits
spec:
  maxUnavailable: 1
  # A job that waits for its broker is not ready, which must not block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: visits}
