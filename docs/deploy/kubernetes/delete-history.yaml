# Deletes the history.db that a single relay has left on its volume after the move to
# a cluster, and keeps the devices there. docs/edge.md has the steps. Never run it beside
# a single relay, which still uses that file. The relay's image has no rm.
apiVersion: v1
kind: Pod
metadata:
  name: sluice-delete-history
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  # Two pods can mount a ReadWriteOnce volume only on the same machine.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              statefulset.kubernetes.io/pod-name: sluice-0
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: rm
      image: busybox:1.37
      command: [rm, -f, /data/history.db, /data/history.db-wal, /data/history.db-shm]
      resources:
        limits: {cpu: 100m, memory: 32Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-sluice-0
