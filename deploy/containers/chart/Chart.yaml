apiVersion: v2
name: gslb
description: Members and observers of a global DNS traffic manager
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">= 1.30.0-0" # for the sleep action of the preStop hook
