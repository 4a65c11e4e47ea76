apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: dask-data
  labels: { app: dask }
spec:
  # Name a class that several nodes can mount at once, such as NFS or CephFS. Most default classes can't.
  # User 1000 must be able to write to the volume; not every driver applies the pods' fsGroup.
  storageClassName: shared
  accessModes: [ReadWriteMany]
  resources: { requests: { storage: 100Gi } }
