apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: quorate
  policyTypes: [Ingress]
  ingress:
    # Only agents need the peer port.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
      ports:
        - port: peers
    # Clients and Prometheus: in this namespace, or in one with the label.
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              quorate-client: "true"
      ports:
        - port: api
        - port: http
