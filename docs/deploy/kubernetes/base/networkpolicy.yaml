# The admin listener shows metrics, profiles and the slowest subscribers of all fleets
# without a token, so only the namespace monitoring may reach it. Probes come from
# the pod's own node, which a policy always admits.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sluice
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: sluice
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 8787
    - ports:
        - port: 8788
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
