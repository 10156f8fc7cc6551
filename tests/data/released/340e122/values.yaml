# Install one release per namespace. The objects have fixed names, because the nodes' certificates contain them:
#   helm install gslb deploy/containers/chart --namespace gslb --set image.repository=registry.example.com/gslb
# The chart creates no keys. Create the members' Secrets and prepare the observers' machines as docs/containers.md
# describes.
image:
  repository: registry.example.com/gslb
  tag: "" # defaults to the chart's appVersion
  pullSecrets: [] # such as [{ name: registry }]

members:
  # Turn this off in a Kubernetes cluster that runs only observers.
  enabled: true
  # Each member needs a Secret with the name of its pod: gslb-0, gslb-1 and so on. Run `gslbctl node add` before you
  # raise this number, and `gslbctl node remove` before you lower it. A change restarts the members one at a time.
  replicas: 3
  # The continent of this Kubernetes cluster, such as EU, unless a Secret declares one. Needs version 0.7.
  continent: ""
  resources:
    requests: { cpu: 500m, memory: 512Mi } # no CPU limit: throttling delays answers and heartbeats
    limits: { memory: 512Mi } # the budget for large changes follows this limit
  # Kubernetes does not allow changes to these two values after the installation.
  storage: 5Gi
  storageClassName: "" # defaults to the cluster's default class
  nodeSelector: {}
  tolerations: []
  # The load balancer for DNS queries. Some providers need an annotation to serve UDP and TCP on one address.
  service:
    annotations: {}
  # One load balancer for each member, through which other sites reach its Raft and API ports.
  expose:
    enabled: false
    sourceRanges: [] # the prefixes of the other sites; empty admits all
    annotations: {}
  # The section [outbound] of node.toml, such as { proxy: "http://proxy.example:3128", no_proxy: [cluster.local] }. If
  # the proxy needs a password, write the section into the Secrets instead.
  outbound: {}
  # Restores a backup onto the volume of gslb-0, instead of running the members. See docs/containers.md.
  restore:
    enabled: false
    secretName: backup # a Secret with the file backup.gslb, of at most 1 MiB
    claimName: "" # for a larger backup, a volume claim with that file

observers:
  # Observers use the host network and a hostPath volume, so their namespace needs the Pod Security level `privileged`.
  enabled: false
  resources:
    requests: { cpu: 500m, memory: 512Mi }
    limits: { memory: 512Mi } # at least as much as the members have
  # Helm merges this map with yours. To select by other labels only, also set gslb/edge to null.
  nodeSelector: { gslb/edge: "true" }
  tolerations: []
