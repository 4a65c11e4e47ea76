# A scheduler and workers. Certificates come from two secrets, so that a worker never sees the scheduler's key:
#   deno run --allow-read=certs --allow-write=certs jsr:@dask/distributed@0.4.0/security/create certs
#   kubectl create secret generic dask-scheduler-tls \
#     --from-file=certs/ca.pem --from-file=certs/scheduler.pem --from-file=certs/scheduler.key
#   kubectl create secret generic dask-worker-tls \
#     --from-file=certs/ca.pem --from-file=certs/worker.pem --from-file=certs/worker.key
#   kubectl apply -f dask.yaml
# The image is that of ../container/Containerfile. kustomization.yaml adds autoscaling and a shared volume.
apiVersion: v1
kind: Service
metadata:
  name: dask-scheduler
  labels: { app: dask, role: scheduler }
spec:
  selector: { app: dask, role: scheduler }
  # A restarted scheduler waits only 30 s for its clients and workers, so they must not wait for its probes.
  publishNotReadyAddresses: true
  ports:
    - { name: scheduler, port: 8786, targetPort: scheduler }
---
apiVersion: apps/v1
kind: StatefulSet # it ends the old scheduler before it starts a new one, and gives both the same journal
metadata:
  name: dask-scheduler
  labels: { app: dask, role: scheduler }
spec:
  replicas: 1 # there is one state of all tasks
  serviceName: dask-scheduler
  volumeClaimTemplates:
    - metadata: { name: journal }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
  selector:
    matchLabels: { app: dask, role: scheduler }
  template:
    metadata:
      labels: { app: dask, role: scheduler }
    spec:
      automountServiceAccountToken: false
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 1000,
        fsGroup: 1000,
        seccompProfile: { type: RuntimeDefault },
      }
      containers:
        - name: scheduler
          image: registry.example/dask:0.4.0
          args:
            - scheduler
            - --journal=/journal/journal.db
            - --require-encryption
            - --tls-ca-file=/tls/ca.pem
            - --tls-cert=/tls/scheduler.pem
            - --tls-key=/tls/scheduler.key
            - --probe-address=:8080
          env:
            - { name: DENO_FLAGS, value: --allow-write=/journal --allow-env=DASK_* }
          ports:
            - { name: scheduler, containerPort: 8786 }
            - { name: health, containerPort: 8080 }
          # The probe port needs no certificate. It opens after the journal is restored, which may take 10
          # minutes here.
          startupProbe: {
            httpGet: &alive { path: /health, port: health, scheme: HTTPS },
            failureThreshold: 60,
          }
          readinessProbe: { httpGet: { path: /health/ready, port: health, scheme: HTTPS }, periodSeconds: 5 }
          livenessProbe: { httpGet: *alive, timeoutSeconds: 5, failureThreshold: 6 }
          resources:
            requests: { cpu: "1", memory: 1Gi }
            limits: { memory: 4Gi }
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: [ALL] },
          }
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: journal, mountPath: /journal }
      volumes:
        - name: tls
          secret: { secretName: dask-scheduler-tls, defaultMode: 0440 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: dask-worker
  labels: { app: dask, role: worker }
spec:
  replicas: 3
  # Replaces one worker at a time, so that the others can take its results.
  strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  selector:
    matchLabels: { app: dask, role: worker }
  template:
    metadata:
      labels: { app: dask, role: worker }
    spec:
      automountServiceAccountToken: false
      securityContext: {
        runAsNonRoot: true,
        runAsUser: 1000,
        fsGroup: 1000,
        seccompProfile: { type: RuntimeDefault },
      }
      terminationGracePeriodSeconds: 30 # it hands its results to other workers for up to 10 s
      containers:
        - name: worker
          image: registry.example/dask:0.4.0
          args:
            - worker
            - tls://dask-scheduler:8786
            - --name=$(POD_NAME)
            - --worker-port=8788
            - --nthreads=$(CPUS)
            - --memory-limit=$(MEMORY)
            - --local-directory=/spill
            - --require-encryption
            - --tls-ca-file=/tls/ca.pem
            - --tls-cert=/tls/worker.pem
            - --tls-key=/tls/worker.key
            - --probe-address=:8080
          env:
            # Bags need /data for the shared volume, and AWS_* for S3.
            - { name: DENO_FLAGS, value: "--allow-write=/spill,/data --allow-env=DASK_*,AWS_*" }
            # Below the volume's sizeLimit: the worker then pauses, where Kubernetes would evict its pod.
            - { name: DASK_DISTRIBUTED__WORKER__MEMORY__MAX_SPILL, value: 18GiB }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: CPUS
              valueFrom: { resourceFieldRef: { resource: limits.cpu } }
            - name: MEMORY
              valueFrom: { resourceFieldRef: { resource: limits.memory } }
          ports:
            - { name: worker, containerPort: 8788 }
            - { name: health, containerPort: 8080 }
          # A worker that waits for its scheduler is alive but not ready, so it keeps its results.
          startupProbe: {
            httpGet: &running { path: /health, port: health, scheme: HTTPS },
            failureThreshold: 12,
          }
          readinessProbe: { httpGet: { path: /health/ready, port: health, scheme: HTTPS }, periodSeconds: 5 }
          livenessProbe: { httpGet: *running, timeoutSeconds: 5, failureThreshold: 6 }
          resources:
            requests: { cpu: "2", memory: 4Gi }
            limits: { cpu: "2", memory: 4Gi }
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: [ALL] },
          }
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: spill, mountPath: /spill }
      volumes:
        - name: tls
          secret: { secretName: dask-worker-tls, defaultMode: 0440 }
        - name: spill
          emptyDir: { sizeLimit: 20Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dask-worker
  labels: { app: dask, role: worker }
spec:
  maxUnavailable: 1 # a drain evicts one worker at a time, so that the others can take its results
  selector:
    matchLabels: { app: dask, role: worker }
