# Switches the etcd API on. To use it, add `components: [etcd]` to the kustomization.yaml of the folder above.
# Its clients need TLS and a credential, like all others.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target: {kind: StatefulSet, name: quorate}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --etcd-listen=0.0.0.0:2379
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --etcd-advertise=$(POD_NAME).quorate-peers.$(POD_NAMESPACE).svc
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value: {name: etcd, containerPort: 2379}
  - target: {kind: Service, name: quorate}
    patch: |
      - op: add
        path: /spec/ports/-
        value: {name: etcd, port: 2379, targetPort: etcd}
  - target: {kind: NetworkPolicy, name: quorate}
    patch: |
      - op: add
        path: /spec/ingress/1/ports/-
        value: {port: etcd}
