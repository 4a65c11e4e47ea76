# A cluster for Dask's Kubernetes operator, with the image of ../container:
#   kubectl apply --filename operator-cluster.yaml
# The operator connects in plain text: whoever can reach the pods can run code on them. dask.yaml uses TLS.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: simple-journal, namespace: default }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: kubernetes.dask.org/v1
kind: DaskCluster
metadata: { name: simple, namespace: default }
spec:
  scheduler:
    spec:
      securityContext: { fsGroup: 1000 }
      volumes:
        - { name: journal, persistentVolumeClaim: { claimName: simple-journal } }
      containers:
        - name: scheduler
          image: registry.example/dask:0.4.0
          args:
            - dask-scheduler
            - --host=0.0.0.0
            - --protocol=tcp
            - --dashboard-address=http://0.0.0.0:8787
            - --journal=/journal/journal.db
          volumeMounts:
            - { name: journal, mountPath: /journal }
          env:
            - { name: DENO_FLAGS, value: --allow-env=DASK_* --allow-write=/journal }
            # The operator calls the HTTP API at NAME-scheduler.NAMESPACE.
            - name: DASK_DISTRIBUTED__SCHEDULER__DASHBOARD__BOKEH_APPLICATION__ALLOW_WEBSOCKET_ORIGIN
              value: '["simple-scheduler.default"]'
          ports:
            - { name: tcp-comm, containerPort: 8786 }
            - { name: http-dashboard, containerPort: 8787 }
          # The port opens after the journal is restored, which may take 10 minutes here.
          # The operator's CRD takes the port of a probe only by name.
          startupProbe:
            httpGet: { path: /health, port: http-dashboard }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe: { httpGet: { path: /health, port: http-dashboard } }
          readinessProbe: { httpGet: { path: /health/ready, port: http-dashboard }, periodSeconds: 2 }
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
          image: registry.example/dask:0.4.0
          # The operator sets DASK_WORKER_NAME and DASK_SCHEDULER_ADDRESS.
          args: [dask-worker, --name=$(DASK_WORKER_NAME), "--dashboard-address=http://0.0.0.0:8788"]
          env:
            - name: DENO_FLAGS
              value: --allow-env=DASK_*,AWS_* --allow-sys=systemMemoryInfo --allow-write=/tmp
          ports:
            - { name: http-dashboard, containerPort: 8788 }
          livenessProbe: { httpGet: { path: /health, port: http-dashboard } }
          readinessProbe: { httpGet: { path: /health/ready, port: http-dashboard } }
