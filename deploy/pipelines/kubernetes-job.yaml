# Applies the app `store` from a Kubernetes cluster, with the token of the service account `deployer`. The ConfigMap
# gslb-app must contain store.toml and ca.pem. See docs/recipes/kubernetes-clusters.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: gslb-context
data:
  ctl.toml: |
    servers = ["https://192.0.2.53:8053", "https://198.51.100.53:8053", "https://203.0.113.53:8053"]
    ca = "ca.pem"
    token = "token"
---
apiVersion: batch/v1
kind: Job
metadata:
  name: gslb-apply
spec:
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      serviceAccountName: deployer
      automountServiceAccountToken: false # the Job needs no access to Kubernetes
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: apply
          image: registry.example.com/gslb:0.10.0
          command: [gslbctl, --context, /gslb/ctl.toml, apply, --app, store, -f, /gslb/store.toml, --wait]
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: gslb, mountPath: /gslb, readOnly: true }
      volumes:
        - name: gslb
          projected:
            sources:
              - configMap: { name: gslb-context }
              - configMap: { name: gslb-app }
              - serviceAccountToken: { path: token, audience: gslb, expirationSeconds: 600 }
