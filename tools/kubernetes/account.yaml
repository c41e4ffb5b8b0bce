# RBAC rules for the head: it can create and delete pods in one namespace, and create the Secret for the cluster token.
apiVersion: v1
kind: Namespace
metadata:
  name: troupe
  labels: {pod-security.kubernetes.io/warn: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: troupe-head, namespace: troupe}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: troupe-head, namespace: troupe}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, delete, list, watch]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: troupe-head, namespace: troupe}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: troupe-head}
subjects:
  - {kind: ServiceAccount, name: troupe-head, namespace: troupe}
