# A cluster for Dask's Kubernetes operator, with the image of ../container:
#   kubectl apply --filename operator-cluster.yaml
# The operator connects in plain text: whoever can reach the pods can run code on them. dask.yaml uses TLS.
apiVersion: kubernetes.dask.org/v1
kind: DaskCluster
metadata: { name: simple, namespace: default }
spec:
  scheduler:
    spec:
      containers:
        - name: scheduler
          image: registry.example/dask:0.2.0
          args: [dask-scheduler, --host=0.0.0.0, --protocol=tcp, "--dashboard-address=http://0.0.0.0:8787"]
          env:
            - { name: DENO_FLAGS, value: --allow-env=DASK_* }
            # The operator calls the HTTP API at NAME-scheduler.NAMESPACE.
            - name: DASK_DISTRIBUTED__SCHEDULER__DASHBOARD__BOKEH_APPLICATION__ALLOW_WEBSOCKET_ORIGIN
              value: '["simple-scheduler.default"]'
          ports:
            - { name: tcp-comm, containerPort: 8786 }
            - { name: http-dashboard, containerPort: 8787 }
          livenessProbe: { httpGet: { path: /health, port: 8787 } }
          readinessProbe: { httpGet: { path: /health/ready, port: 8787 } }
    service:
      type: ClusterIP
      selector: { dask.org/cluster-name: simple, dask.org/component: scheduler }
      ports:
        - { name: tcp-comm, protocol: TCP, port: 8786, targetPort: tcp-comm }
        - { name: http-dashboard, protocol: TCP, port: 8787, targetPort: http-dashboard }
  worker:
    replicas: 2
    spec:
      containers:
        - name: worker
          image: registry.example/dask:0.2.0
          # The operator sets DASK_WORKER_NAME and DASK_SCHEDULER_ADDRESS.
          args: [dask-worker, --name=$(DASK_WORKER_NAME), "--dashboard-address=http://0.0.0.0:8788"]
          env:
            - name: DENO_FLAGS
              value: --allow-env=DASK_* --allow-sys=systemMemoryInfo --allow-write=/tmp
          ports:
            - { name: http-dashboard, containerPort: 8788 }
          livenessProbe: { httpGet: { path: /health, port: 8788 } }
          readinessProbe: { httpGet: { path: /health/ready, port: 8788 } }
