# external-dns publishes the addresses of the Kubernetes cluster in `fra` under fra.k8s.shop.example. For each other
# cluster, replace `fra` throughout: clusters cannot share a record, and each key can change only its cluster's names.
#   gslbctl key add external-dns-fra --zone shop.example --name '*.fra.k8s' --transfer
#   kubectl annotate service ingress external-dns.kubernetes.io/hostname=ingress.fra.k8s.shop.example
# Do not publish fra.k8s.shop.example itself: the key cannot create its ownership record, a-fra.k8s.shop.example.
# external-dns-traffic.toml steers one name to these addresses.
# external-dns also needs the service account and roles that its documentation describes.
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
          image: registry.k8s.io/external-dns/external-dns:v0.22.0
          args:
            - --source=service
            - --source=ingress
            - --domain-filter=fra.k8s.shop.example
            - --txt-owner-id=fra
            # With any other policy, external-dns never removes a name.
            - --policy=sync
            # Sends a change at once, instead of within a minute.
            - --events
            - --provider=rfc2136
            - --rfc2136-host=192.0.2.53
            - --rfc2136-port=53
            - --rfc2136-zone=shop.example
            - --rfc2136-tsig-keyname=external-dns-fra
            - --rfc2136-tsig-secret-alg=hmac-sha256
            # Without zone transfers, external-dns never changes or removes a record.
            - --rfc2136-axfr
            # Without a minimum, records that specify no TTL get a TTL of 0.
            - --rfc2136-min-ttl=60s
          env:
            - name: EXTERNAL_DNS_RFC2136_TSIG_SECRET
              valueFrom:
                secretKeyRef: { name: external-dns, key: secret }
