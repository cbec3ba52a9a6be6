# A Service that selects no workload, which is a gap.
apiVersion: v1
kind: Service
metadata: {name: orphan}
spec:
  selector: {app: gone}
  ports:
  - {port: 80}
