apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
spec:
  # Each pod has its own volume, so a second one would be a separate relay. For more, use ../nats.
  replicas: 1
  serviceName: sluice-nodes
  # With the default policy, a pod that cannot start blocks the update that would repair it.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: sluice
  template:
    metadata:
      labels:
        app.kubernetes.io/name: sluice
    spec:
      automountServiceAccountToken: false
      # Otherwise a Service named aep sets AEP_PORT.
      enableServiceLinks: false
      # At least SLUICE_SHUTDOWN_DELAY + SLUICE_DRAIN + 15 s.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start opens the relay's private files to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: sluice
          image: sluice
          args: [serve]
          env:
            # Tokens do not protect sync and the firehose.
            - {name: SLUICE_SURFACES, value: aep}
            - {name: SLUICE_ACCESS, value: /etc/sluice/access.toml}
            - {name: AEP_TOKEN_FILE, value: /etc/sluice/tokens}
            - {name: SLUICE_DATA, value: /data}
            - {name: SLUICE_HISTORY, value: 2GiB}
            - {name: SLUICE_DELAY, value: 250ms}
            # Probes and Prometheus connect to the pod's address, not to loopback.
            - {name: SLUICE_ADMIN, value: ":8788"}
            - {name: SLUICE_LOG_FORMAT, value: json}
            # The next pod starts only after this one has ended, so waiting would lengthen the outage.
            - {name: SLUICE_SHUTDOWN_DELAY, value: 0s}
            - {name: SLUICE_DRAIN, value: 0s}
          ports:
            - {name: http, containerPort: 8787}
            - {name: admin, containerPort: 8788}
          # The admin listener answers while the relay reads its history or waits for NATS, so no
          # startup probe is needed. It also answers while the main port refuses connections.
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The main port opens once the history is loaded. /readyz would also fail while the disk is
          # full, and take the only pod out of the Service although it serves subscribers and commands.
          readinessProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          # The relay fits its buffers to the memory limit, and its event loops to the CPU limit.
          # It counts on a core for each loop, so on a full node raise the CPU request to the limit.
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {cpu: "2", memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /data}
            # With a subPath, the relay would not see the Secret change.
            - {name: access, mountPath: /etc/sluice, readOnly: true}
      volumes:
        - name: access
          secret:
            secretName: sluice
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # SQLite needs a block device, not a network file system.
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            # 2.5 times SLUICE_HISTORY: the file can be larger than that limit, and a
            # restore needs room for it twice. See "Disk space" in docs/reference/history.md.
            storage: 5Gi
