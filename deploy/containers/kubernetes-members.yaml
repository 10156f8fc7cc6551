# Three members in the namespace gslb. Each member needs a Secret that has the name of its pod and contains its node
# directory. See docs/containers.md.
apiVersion: v1
kind: Service
metadata:
  name: members # gives each pod a DNS name, such as gslb-0.members.gslb.svc.cluster.local
  namespace: gslb
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other before they can become ready
  selector: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
  ports:
    - { name: api, port: 8053 }
    - { name: raft, port: 8054 }
---
apiVersion: v1
kind: Service
metadata:
  name: dns
  namespace: gslb
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # preserves the resolver's address, which steering and rate limiting use
  selector: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
  ports:
    - { name: dns-udp, port: 53, protocol: UDP }
    - { name: dns-tcp, port: 53, protocol: TCP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: members
  namespace: gslb
spec:
  maxUnavailable: 1 # a quorum needs two of the three members
  selector:
    matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gslb
  namespace: gslb
spec:
  serviceName: members
  replicas: 3
  podManagementPolicy: Parallel # after a full stop, each node needs the others to elect a leader
  minReadySeconds: 15 # in a rolling update, lets a node catch up before the next node stops
  selector:
    matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
  template:
    metadata:
      labels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # otherwise each start would give the group access to private files
        seccompProfile: { type: RuntimeDefault }
        sysctls:
          - { name: net.ipv4.ip_unprivileged_port_start, value: "53" }
          - { name: net.ipv4.ping_group_range, value: "65532 65532" } # for monitors of kind icmp
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
      # A StatefulSet cannot select a Secret per pod. The init container mounts all three Secrets and copies the
      # matching one, so the node has access only to its own keys.
      initContainers:
        - name: folder
          image: registry.example.com/gslb:0.10.0
          args: [copy, /secrets/$(POD), /var/lib/gslb]
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: gslb-0, mountPath: /secrets/gslb-0, readOnly: true }
            - { name: gslb-1, mountPath: /secrets/gslb-1, readOnly: true }
            - { name: gslb-2, mountPath: /secrets/gslb-2, readOnly: true }
            - { name: data, mountPath: /var/lib/gslb }
      containers:
        - name: node
          image: registry.example.com/gslb:0.10.0
          args: [--config, /var/lib/gslb/node.toml]
          ports:
            - { name: dns-udp, containerPort: 53, protocol: UDP }
            - { name: dns-tcp, containerPort: 53, protocol: TCP }
            - { name: api, containerPort: 8053 }
            - { name: raft, containerPort: 8054 }
          startupProbe: # large zones and GeoIP databases take a while to load
            httpGet: { path: /livez, port: api, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: api, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe: # a node stays ready without a quorum, because it still answers queries
            httpGet: { path: /readyz, port: api, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop: { sleep: { seconds: 10 } } # wait until the load balancer stops sending queries
          resources:
            requests: { cpu: 500m, memory: 512Mi } # no CPU limit: throttling delays answers and heartbeats
            limits: { memory: 512Mi } # the budget for large changes follows this limit
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/gslb }
      volumes:
        - { name: gslb-0, secret: { secretName: gslb-0, defaultMode: 288 } } # 0440
        - { name: gslb-1, secret: { secretName: gslb-1, defaultMode: 288 } }
        - { name: gslb-2, secret: { secretName: gslb-2, defaultMode: 288 } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
