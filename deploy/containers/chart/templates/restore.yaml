{{- if and .Values.members.enabled (.Values.members.restore).enabled }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-gslb-0 # the name under which the StatefulSet adopts the claim
  namespace: {{ .Release.Namespace | quote }}
  labels: { app.kubernetes.io/name: gslb, app.kubernetes.io/component: member }
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.members.storageClassName }}
  storageClassName: {{ toJson . }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.members.storage | quote }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: restore
  namespace: {{ .Release.Namespace | quote }}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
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
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: folder
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args: [copy, /secrets/gslb-0, /var/lib/gslb]
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: gslb-0, mountPath: /secrets/gslb-0, readOnly: true }
            - { name: data, mountPath: /var/lib/gslb }
      containers:
        - name: restore
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          args:
            - ctl
            - snapshot
            - restore
            - /backup/backup.gslb
            - --config=/var/lib/gslb/node.toml
            - --by=helm
            - --reason=restore by the Helm chart
          resources: {{ toJson .Values.members.resources }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: backup, mountPath: /backup, readOnly: true }
            - { name: data, mountPath: /var/lib/gslb }
      volumes:
        - { name: gslb-0, secret: { secretName: gslb-0, defaultMode: 288 } } # 0440
        - { name: data, persistentVolumeClaim: { claimName: data-gslb-0 } }
        {{- with .Values.members.restore.claimName }}
        - { name: backup, persistentVolumeClaim: { claimName: {{ toJson . }}, readOnly: true } }
        {{- else }}
        - { name: backup, secret: { secretName: {{ .Values.members.restore.secretName | default "backup" | toJson }} } }
        {{- end }}
{{- end }}
