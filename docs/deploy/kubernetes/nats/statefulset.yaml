apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sluice
spec:
  replicas: 3
  template:
    spec:
      # At least SLUICE_SHUTDOWN_DELAY + SLUICE_DRAIN + 15 s.
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: sluice
      containers:
        - name: sluice
          env:
            # Without this key the pod does not start, instead of keeping a history of its own.
            - name: SLUICE_CLUSTER
              valueFrom:
                secretKeyRef: {name: sluice-nats, key: SLUICE_CLUSTER}
            # Connections keep arriving for a few seconds after Kubernetes begins to stop a pod.
            - {name: SLUICE_SHUTDOWN_DELAY, value: 5s}
            # Its clients move to the other nodes gradually.
            - {name: SLUICE_DRAIN, value: 10s}
            # Recommended: subscribers reconnect now and then, so a new or restarted node gets its share.
            # - {name: SLUICE_MAX_SUBSCRIBER_AGE, value: 30m}
          envFrom:
            - secretRef: {name: sluice-nats}
          # A node that cannot store events leaves its clients to the others.
          readinessProbe:
            tcpSocket: null
            httpGet: {path: /readyz, port: admin}
