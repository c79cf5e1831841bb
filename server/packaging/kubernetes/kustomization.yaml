# A Quorate cluster in Kubernetes. docs/operating/kubernetes.md says how to install, upgrade and scale it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

# The namespace is not among the resources, so that `kubectl delete -k` leaves the volumes.
namespace: quorate

images:
  - name: quorate
    newName: registry.example.org/quorate
    newTag: VERSION

# Scale here: the next `kubectl apply` would undo a `kubectl scale`. Pin the voters before you lower the number.
replicas:
  - name: quorate
    count: 3

# The name of the ConfigMap gets a hash of the file, so a change restarts the pods one by one.
configMapGenerator:
  - name: quorate
    files: [quorated.toml]

# The Secret quorate-secret is not among them: create it first, and keep it out of version control.
resources:
  - disruption-budget.yaml
  - network-policy.yaml
  - services.yaml
  - statefulset.yaml
