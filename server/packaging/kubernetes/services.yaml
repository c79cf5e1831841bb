# Gives each pod a name, and lets the agents find each other.
apiVersion: v1
kind: Service
metadata:
  name: quorate-peers
  labels:
    app.kubernetes.io/name: quorate
spec:
  clusterIP: None
  # After a stop of all pods, none becomes ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: quorate
  ports:
    - name: peers
      port: 7501
      targetPort: peers
    - name: http
      port: 7601
      targetPort: http
---
# One address for clients, which leads to a pod that is ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
spec:
  selector:
    app.kubernetes.io/name: quorate
  ports:
    - name: api
      port: 7401
      targetPort: api
