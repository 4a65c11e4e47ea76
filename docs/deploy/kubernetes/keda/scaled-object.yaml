apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: dask-worker
  labels: { app: dask, role: worker }
spec:
  scaleTargetRef: { name: dask-worker }
  minReplicaCount: 1 # to reach 0, KEDA would remove all pods at once, whatever the policy below says
  maxReplicaCount: 20
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # Kubernetes may pick a pod that holds results. The others must stay to take them.
        scaleDown:
          stabilizationWindowSeconds: 300
          policies:
            - { type: Pods, value: 1, periodSeconds: 60 }
  triggers:
    - type: metrics-api
      metricType: AverageValue # with a target of 1, the metric is the number of pods
      metadata:
        url: https://dask-scheduler.default:8080/metrics # "default" is the cluster's namespace
        format: prometheus
        valueLocation: dask_scheduler_desired_workers
        targetValue: "1"
        authMode: bearer
        # Like the kubelet, KEDA then does not check the scheduler's certificate. To check it, delete this
        # line, add ca.pem to the CAs that KEDA trusts, and renew the certificate with --dns and the URL's host.
        unsafeSsl: "true"
      authenticationRef: { name: dask-metrics-token }
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: dask-metrics-token
  labels: { app: dask }
spec:
  secretTargetRef:
    - { parameter: token, name: dask-metrics-token, key: token }
