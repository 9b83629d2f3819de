# For clients. In the namespace sluice, its address is http://sluice.sluice.
apiVersion: v1
kind: Service
metadata:
  name: sluice
spec:
  selector:
    app.kubernetes.io/name: sluice
  ports:
    - {name: http, port: 80, targetPort: http}
---
# For Prometheus, which must also find the pods that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: sluice-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: sluice
  ports:
    - {name: admin, port: 8788, targetPort: admin}
