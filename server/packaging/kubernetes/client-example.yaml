# How a pod calls the cluster. It is not part of the kustomization. The Secret app-quorate has the credential of the account app.
apiVersion: v1
kind: Pod
metadata:
  name: app
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  # The variables of a service named quorate would begin with QUORATE_, like the client's own.
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: app
      image: registry.example.org/quorate:VERSION
      command: [quorate]
      args: [value, put, app/colour, blue]
      env:
        - name: QUORATE_ENDPOINTS
          value: quorate.quorate.svc:7401
        # One file has the CA, the certificate and its key.
        - name: QUORATE_TLS_CA
          value: /etc/app-quorate/app.pem
        - name: QUORATE_TLS_CERTIFICATE
          value: /etc/app-quorate/app.pem
        - name: QUORATE_TLS_KEY
          value: /etc/app-quorate/app.pem
      resources:
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        # With subPath, the pod would not get a renewed file.
        - name: credential
          mountPath: /etc/app-quorate
          readOnly: true
  volumes:
    - name: credential
      secret:
        secretName: app-quorate
        defaultMode: 0440
