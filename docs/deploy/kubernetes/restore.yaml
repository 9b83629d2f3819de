# Holds the volume of a stopped relay, so that "kubectl exec" can restore its history.
# docs/edge.md has the steps. The image has no sleep, so the pod waits as a relay
# that listens only on loopback and stores nothing.
apiVersion: v1
kind: Pod
metadata:
  name: sluice-restore
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: sluice
      image: sluice
      args: [serve, --surfaces=aep, --push=off]
      env:
        - {name: SLUICE_DATA, value: /data}
      resources:
        limits: {cpu: "1", memory: 512Mi}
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
