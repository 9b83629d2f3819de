# Three relays that share a history in NATS JetStream, which you run. docs/edge.md
# shows how to use it.
#
# Besides what ../base needs, add the Secret "sluice-nats". Its keys become variables:
# SLUICE_CLUSTER, and credentials such as SLUICE_CLUSTER_USER and SLUICE_CLUSTER_PASSWORD.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - disruptionbudget.yaml
patches:
  - path: statefulset.yaml
  # The volume holds only the devices that get notifications.
  - target: {kind: StatefulSet, name: sluice}
    patch: |
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 1Gi
