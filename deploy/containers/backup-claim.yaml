# The volume for the backups of kubernetes.yaml. It has a file of its own, so that deleting the cluster keeps the backups.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: holdfast-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 50Gi} # 48 backups and the next one, of up to 1 GiB each.
