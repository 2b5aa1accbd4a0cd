# The job "visits" on Flink's Kubernetes operator. docs/operate/flink-clusters.md describes it.
#
# NOT RUN: neither this file nor its image has been tried with the operator or on Kubernetes. The
# tests cover application mode with program arguments on a standalone cluster, and high availability
# with ZooKeeper.
#
# Write the jar:
#   CGO_ENABLED=0 go build -o visits ./deploy/example
#   ./visits flink jar visits.jar --checkpoint-dir /shared/weir --checkpoint-interval 10s
# Build the image from:
#   FROM flink:1.20-java17
#   COPY --chown=flink:flink visits.jar /opt/flink/jobs/visits.jar
apiVersion: flink.apache.org/v1beta1
kind: FlinkDeployment
metadata:
  name: visits
spec:
  image: registry.example.com/visits-flink:1
  flinkVersion: v1_20
  serviceAccount: flink
  flinkConfiguration:
    taskmanager.numberOfTaskSlots: "2"
    # The workers use the managed memory, and the master uses the JobManager's overhead.
    taskmanager.memory.managed.fraction: "0.6"
    jobmanager.memory.jvm-overhead.min: 512m
    high-availability.type: kubernetes
    high-availability.storageDir: file:///shared/flink/ha
    # Flink's checkpoints hold only a pointer. The state is in the job's --checkpoint-dir.
    state.checkpoints.dir: file:///shared/flink/checkpoints
    state.savepoints.dir: file:///shared/savepoints
    # The operator needs both keys to restart a job that completes no checkpoints. The window must outlast a restore.
    kubernetes.operator.cluster.health-check.enabled: "true"
    kubernetes.operator.cluster.health-check.checkpoint-progress.window: 30 min
    # By default the operator merges the lists of two pod templates by position, so "cache" would replace "shared".
    kubernetes.operator.pod-template.merge-arrays-by-name: "true"
  jobManager: # Write-ahead sinks publish all their records from here, and may need more.
    resource: {cpu: 1, memory: 2048m}
  taskManager:
    resource: {cpu: 2, memory: 4096m}
    podTemplate: # Only the workers keep state on a disk.
      spec:
        containers:
          - name: flink-main-container
            volumeMounts:
              - {name: cache, mountPath: /var/cache/visits} # Hard links between lsm and the copy need one mount.
        volumes:
          - name: cache # It lives as long as the pod. Filling an emptyDir instead would make the node evict pods.
            ephemeral:
              volumeClaimTemplate:
                spec:
                  accessModes: [ReadWriteOnce]
                  # storageClassName: fast-ssd # See docs/operate/deploy.md#choose-the-disk.
                  resources:
                    requests: {storage: 35Gi} # See docs/operate/costs.md#disk.
  podTemplate:
    spec:
      securityContext:
        fsGroup: 9999 # the group flink
        fsGroupChangePolicy: OnRootMismatch # Otherwise each new pod may wait for a pass over all checkpoints.
      containers:
        - name: flink-main-container
          volumeMounts:
            - {name: shared, mountPath: /shared}
            - {name: secrets, mountPath: /etc/visits, readOnly: true}
      volumes:
        # On NFS with version 3 or nocto, add lookupcache=positive to the mountOptions of the PersistentVolume.
        # See docs/reference/limits.md#platforms.
        - name: shared
          persistentVolumeClaim: {claimName: visits} # with the access mode ReadWriteMany
        - name: secrets
          secret: {secretName: visits, optional: true}
  job:
    jarURI: local:///opt/flink/jobs/visits.jar
    parallelism: 2 # It applies because the jar has no -p.
    upgradeMode: savepoint
    args:
      - --checkpoint-interval=30s
      - -Dexecution.checkpointing.local-copy-dir=/var/cache/visits/copy # A restart reads the state from there.
      - -Dstate.backend.lsm.dir=/var/cache/visits/lsm
      # - -Dpostgres.url-file=/etc/visits/postgres-url
