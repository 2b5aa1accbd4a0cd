# A Weir job as one pod, with checkpoints on a volume; see docs/operate/deploy.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: visits
spec:
  # A second replica would get a volume of its own and run the job a second time.
  replicas: 1
  serviceName: visits
  # With the default policy, an update does not replace a pod that is not ready.
  podManagementPolicy: Parallel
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
      containers:
        - name: job
          image: visits:1
          args:
            - run
            - --checkpoint-dir=/var/lib/visits/checkpoints
            - --checkpoint-interval=10s
            - --parallelism=2 # The default is the CPU limit or, without one, all CPUs of the node.
            - --http=127.0.0.1:8081 # Reachable only through kubectl port-forward.
            - --metrics=0.0.0.0:9464
            - --log-format=json
          env:
            - {name: WEIR_HTTP_TOKEN_FILE, value: /etc/visits/token}
            - {name: WEIR_STATE_BACKEND_LSM_DIR, value: /var/lib/visits/lsm}
          ports:
            - {name: metrics, containerPort: 9464}
          # /healthz also answers during a long restore, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz?compatible=true", port: metrics}
            timeoutSeconds: 5
            periodSeconds: 5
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
            - {name: token, mountPath: /etc/visits, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: token
          secret: {secretName: visits-token, defaultMode: 0440}
        - name: tmp # The heap backend downloads a remote snapshot here, so a sizeLimit could evict the pod.
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # storageClassName: fast-ssd # See docs/operate/deploy.md#choose-the-disk.
        resources:
          requests: {storage: 20Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: visits
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: visits}
  ports:
    - {name: metrics, port: 9464, targetPort: metrics}
