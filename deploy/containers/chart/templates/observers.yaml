{{- /* With the default values, this template must equal ../../kubernetes-observers.yaml. */}}
{{- if .Values.observers.enabled }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: observers
  namespace: {{ .Release.Namespace | quote }}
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
      hostNetwork: true # avoids NAT between resolvers and the node
      dnsPolicy: ClusterFirstWithHostNet # lets the observer resolve the members' DNS names
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.observers.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.observers.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: node
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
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
          resources: {{ toJson .Values.observers.resources }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: folder, mountPath: /var/lib/gslb }
      volumes:
        - { name: folder, hostPath: { path: /var/lib/gslb, type: Directory } }
{{- end }}
