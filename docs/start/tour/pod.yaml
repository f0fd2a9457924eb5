apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  serviceAccountName: frontend
  containers:
  - name: app
    image: nginx:1.29
