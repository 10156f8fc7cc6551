# external-dns manages the DNS names of a Kubernetes cluster under k8s.shop.example:
#   gslbctl key add external-dns --zone shop.example --name '*.k8s' --transfer
# It also needs the service account and roles that the external-dns documentation describes.
apiVersion: v1
kind: Secret
metadata:
  name: external-dns
stringData:
  secret: THE-SECRET
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: external-dns
spec:
  strategy: { type: Recreate }
  selector:
    matchLabels: { app: external-dns }
  template:
    metadata:
      labels: { app: external-dns }
    spec:
      serviceAccountName: external-dns
      containers:
        - name: external-dns
          image: registry.k8s.io/external-dns/external-dns:v0.18.0
          args:
            - --source=service
            - --source=ingress
            - --domain-filter=k8s.shop.example
            - --txt-owner-id=prod
            - --provider=rfc2136
            - --rfc2136-host=192.0.2.53
            - --rfc2136-port=53
            - --rfc2136-zone=shop.example
            - --rfc2136-tsig-keyname=external-dns
            - --rfc2136-tsig-secret-alg=hmac-sha256
            # Without zone transfers, external-dns never removes a name.
            - --rfc2136-tsig-axfr
            # Without a minimum, records that specify no TTL get a TTL of 0.
            - --rfc2136-min-ttl=60s
          env:
            - name: EXTERNAL_DNS_RFC2136_TSIG_SECRET
              valueFrom:
                secretKeyRef: { name: external-dns, key: secret }
