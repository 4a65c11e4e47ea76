# Scales the workers with KEDA (https://keda.sh), which must be installed. KEDA reads the scheduler's metrics
# with a token, which allows nothing else:
#   kubectl create secret generic dask-metrics-token --from-literal=token="$(openssl rand -hex 32)"
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - scaled-object.yaml
patches:
  - target: { kind: Service, name: dask-scheduler }
    patch: |
      - op: add
        path: /spec/ports/-
        value: { name: metrics, port: 8080, targetPort: health }
  - target: { kind: StatefulSet, name: dask-scheduler }
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --probe-token-file=/metrics/token
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: { name: metrics, mountPath: /metrics, readOnly: true }
      - op: add
        path: /spec/template/spec/volumes/-
        value: { name: metrics, secret: { secretName: dask-metrics-token, defaultMode: 0440 } }
  # Otherwise each "kubectl apply" would reset the number of workers.
  - target: { kind: Deployment, name: dask-worker }
    patch: |
      - op: remove
        path: /spec/replicas
