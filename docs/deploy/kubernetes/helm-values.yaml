# Values for Dask's Helm chart, with the image of ../container:
#   helm install --repo https://helm.dask.org --values helm-values.yaml my-dask dask
# Like the chart, this uses plain text: whoever can reach the pods can run code on them. dask.yaml uses TLS.
# The scheduler has no journal, because the chart starts a new scheduler before it ends the old one.
scheduler:
  image: { repository: registry.example/dask, tag: 0.4.0 }
  # These follow the chart's own flags, and replace them.
  extraArgs: [--protocol=tcp, "--dashboard-address=http://0.0.0.0:8787"]
  env:
    - { name: DENO_FLAGS, value: --allow-env=DASK_* }
    # The host names with a dot under which the dashboard is reached: here, that of webUI.ingress.
    - name: DASK_DISTRIBUTED__SCHEDULER__DASHBOARD__BOKEH_APPLICATION__ALLOW_WEBSOCKET_ORIGIN
      value: '["dask-ui.example.com"]'
  livenessProbe: { httpGet: { path: /health, port: 8787 } }
  readinessProbe: { httpGet: { path: /health/ready, port: 8787 } }
worker:
  image: { repository: registry.example/dask, tag: 0.4.0 }
  # The chart passes --no-dashboard, which here also turns off /health and /metrics.
  extraArgs: [--protocol=tcp, --dashboard, "--dashboard-address=http://0.0.0.0:8790"]
  env:
    - { name: DENO_FLAGS, value: "--allow-write=/tmp --allow-env=DASK_*,AWS_*" }
  resources:
    limits: { cpu: 1, memory: 3Gi }
  livenessProbe: { httpGet: { path: /health, port: 8790 } }
  readinessProbe: { httpGet: { path: /health/ready, port: 8790 } }
jupyter:
  enabled: false
