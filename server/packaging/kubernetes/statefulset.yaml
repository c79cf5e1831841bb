apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
  labels:
    app.kubernetes.io/name: quorate
spec:
  serviceName: quorate-peers
  # After a stop of all pods, the first one is not ready until most voters run. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: false
      # The variables of a service named quorate would begin with QUORATE_, like the agent's own.
      enableServiceLinks: false
      # After preStop, an agent hands over its vote and leaves, which takes at most 13 s with this configuration.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # The default would open private files to the group at each start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: quorate
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate
      containers:
        - name: quorated
          image: quorate
          args:
            - --config=/etc/quorate/quorated.toml
            # Addresses pass from pod to pod. With a name of its own, a cluster refuses the pods of another namespace.
            - --cluster=$(POD_NAMESPACE)
            - --node-name=$(POD_NAME)
            # Peers get the address, because DNS caches keep the old one for a while after a restart.
            - --peer-advertise=$(POD_IP)
            - --api-advertise=$(POD_NAME).quorate-peers.$(POD_NAMESPACE).svc
            # The certificate of the API has that name, and these. Add any other name that clients use.
            - --api-allowed-host=quorate
            - --api-allowed-host=quorate.$(POD_NAMESPACE)
            - --api-allowed-host=quorate.$(POD_NAMESPACE).svc
            - --api-allowed-host=quorate.$(POD_NAMESPACE).svc.cluster.local
            - --api-allowed-host=quorate-peers.$(POD_NAMESPACE).svc
            - --api-allowed-host=quorate-peers.$(POD_NAMESPACE).svc.cluster.local
            - --api-allowed-host=$(POD_NAME).quorate-peers
            - --api-allowed-host=$(POD_NAME).quorate-peers.$(POD_NAMESPACE).svc.cluster.local
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # For `kubectl exec POD -- quorate`, which has all rights on this socket.
            - name: QUORATE_ENDPOINTS
              value: unix:/var/lib/quorate/api.sock
          ports:
            - name: api
              containerPort: 7401
            - name: peers
              containerPort: 7501
            - name: http
              containerPort: 7601
          # A start reads all values once. It may take 10 minutes.
          startupProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 3
          # Services go on sending new connections to a pod for a moment after its deletion.
          lifecycle:
            preStop:
              sleep:
                seconds: 2
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            # A low limit of CPU would pause heartbeats under load. The agent sizes its caches by the limit of memory.
            limits:
              cpu: "2"
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
            - name: config
              mountPath: /etc/quorate
              readOnly: true
            - name: secret
              mountPath: /etc/quorate-secret
              readOnly: true
            # `quorate restore -` keeps its input there.
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: config
          configMap:
            name: quorate
        - name: secret
          secret:
            secretName: quorate-secret
            defaultMode: 0440
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 4Gi
