{{- /* With the default values, this template must equal ../../kubernetes-members.yaml. */}}
{{- /* `helm upgrade --reuse-values` omits new defaults, so any value that 0.5 lacks may be missing. */}}
{{- if .Values.members.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: members # gives each pod a DNS name, such as gslb-0.members.gslb.svc.cluster.local
  namespace: {{ .Release.Namespace | quote }}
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
  namespace: {{ .Release.Namespace | quote }}
  {{- with .Values.members.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local # preserves the resolver's address, which steering and rate limiting use
  selector: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
  ports:
    - { name: dns-udp, port: 53, protocol: UDP }
    - { name: dns-tcp, port: 53, protocol: TCP }
{{- if (.Values.members.expose).enabled }}
{{- range until (int .Values.members.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: gslb-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- with $.Values.members.expose.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  loadBalancerSourceRanges: {{ $.Values.members.expose.sourceRanges | default list | toJson }}
  selector: { statefulset.kubernetes.io/pod-name: gslb-{{ . }} }
  ports:
    - { name: api, port: 8053 }
    - { name: raft, port: 8054 }
{{- end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: members
  namespace: {{ .Release.Namespace | quote }}
spec:
  maxUnavailable: 1 # three members keep their quorum without one of them
  selector:
    matchLabels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gslb
  namespace: {{ .Release.Namespace | quote }}
spec:
  serviceName: members
  replicas: {{ if (.Values.members.restore).enabled }}0{{ else }}{{ .Values.members.replicas }}{{ end }}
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
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.members.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.members.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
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
      # A StatefulSet cannot select a Secret per pod. The init container mounts all Secrets and copies the
      # matching one, so the node has access only to its own keys.
      initContainers:
        - name: folder
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args:
            - copy
            - /secrets/$(POD)
            - /var/lib/gslb
            {{- with .Values.members.continent }}
            - --continent={{ . }}
            {{- end }}
            {{- with .Values.members.outbound }}
            - --append=[outbound]
            {{- range $key, $value := . }}
            - {{ printf "--append=%s = %s" $key (toJson $value) | replace "$" "$$" | toJson }}
            {{- end }}
            {{- end }}
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            {{- range until (int .Values.members.replicas) }}
            - { name: gslb-{{ . }}, mountPath: /secrets/gslb-{{ . }}, readOnly: true }
            {{- end }}
            - { name: data, mountPath: /var/lib/gslb }
      containers:
        - name: node
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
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
          resources: {{ toJson .Values.members.resources }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/gslb }
      volumes:
        {{- range until (int .Values.members.replicas) }}
        - { name: gslb-{{ . }}, secret: { secretName: gslb-{{ . }}, defaultMode: 288 } } # 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.members.storageClassName }}
        storageClassName: {{ toJson . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.members.storage | quote }} }
{{- end }}
