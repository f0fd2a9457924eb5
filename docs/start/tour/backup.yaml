apiVersion: example.com/v1
kind: Backup
metadata:
  name: web
spec:
  copies: 3
