# Runs an observer on each machine with the label gslb/edge=true, on port 53 of the machine's own address.
# Each machine needs its observer's node directory in /var/lib/gslb. See docs/containers.md.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: observers
  namespace: gslb
spec:
  minReadySeconds: 10
  updateStrategy:
    rollingUpdate: { maxUnavailable: 1 }
  selector:
    matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: observer }
  template:
    metadata:
      labels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: observer }
    spec:
      nodeSelector: { gslb/edge: "true" }
      hostNetwork: true # avoids NAT between resolvers and the node
      dnsPolicy: ClusterFirstWithHostNet # lets the observer resolve the members' DNS names
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: node
          image: registry.example.com/gslb:0.10.0
          args: [--config, /var/lib/gslb/node.toml]
          ports:
            - { name: dns-udp, containerPort: 53, protocol: UDP }
            - { name: dns-tcp, containerPort: 53, protocol: TCP }
            - { name: api, containerPort: 8053 }
            - { name: feed, containerPort: 8054 }
          startupProbe:
            httpGet: { path: /livez, port: api, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: api, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: api, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 512Mi } # at least as much as the members have
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: folder, mountPath: /var/lib/gslb }
      volumes:
        - { name: folder, hostPath: { path: /var/lib/gslb, type: Directory } }
