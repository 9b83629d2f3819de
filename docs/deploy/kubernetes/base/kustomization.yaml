# One relay with a history on a volume. docs/edge.md shows how to use it.
#
# Your own kustomization names the image "sluice", and adds the Secret "sluice" with:
#   access.toml  the fleets and grants
#   tokens       the operator's token, which has all rights in every fleet
# Its other files, such as an issuer's keys, appear beside them in /etc/sluice.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - statefulset.yaml
  - services.yaml
  - networkpolicy.yaml
