# The cluster of dask.yaml with two additions. Delete the one that you don't need, create the secrets that
# dask.yaml and keda/kustomization.yaml describe, and run:
#   kubectl apply --kustomize .
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - dask.yaml
components:
  - keda
  - shared-volume
