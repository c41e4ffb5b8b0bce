# A head and its autoscaler node types. Apply account.yaml first, and replace troupe:1 with your image.
apiVersion: v1
kind: ConfigMap
metadata: {name: troupe-fleet, namespace: troupe}
data:
  fleet.yaml: |
    kubernetes: {head: "troupe-head:7000"}
    types:
      small: {provider: kubernetes, image: "troupe:1", cpus: 2, memory: 4GiB, max: 10}
---
apiVersion: v1
kind: Service
metadata: {name: troupe-head, namespace: troupe}
spec:
  selector: {app: troupe-head}
  publishNotReadyAddresses: true
  ports: [{name: head, port: 7000}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: troupe-head, namespace: troupe}
spec:
  serviceName: troupe-head
  replicas: 1
  selector:
    matchLabels: {app: troupe-head}
  template:
    metadata:
      labels: {app: troupe-head}
    spec:
      serviceAccountName: troupe-head
      enableServiceLinks: false
      # Without OnRootMismatch, every pod start would make the token file accessible to the group.
      securityContext: {fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: head
          image: troupe:1
          command: [troupe, head, --host, 0.0.0.0, --port, "7000", --autoscale, /etc/troupe/fleet.yaml]
          env: [{name: TROUPE_HOME, value: /var/lib/troupe/home}]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            runAsNonRoot: true
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: "1", memory: 1Gi}
          lifecycle:
            # SIGTERM would shut down the whole cluster. Stop only the head, so that the nodes wait for the next head.
            preStop:
              exec: {command: [troupe, down, --head-only]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/troupe}
            - {name: fleet, mountPath: /etc/troupe}
      volumes:
        - {name: fleet, configMap: {name: troupe-fleet}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
