# Exposes a release named `kraken`, in the namespace `default`, through the Gateway API 1.4 or later.
#
# 1. Set the chart's service.hosts to the route's host name, and ingress.trustedProxies to the gateway's addresses.
# 2. Give the gateway the cluster's CA:
#      kubectl get secret kraken-pki -o jsonpath='{.data.ca\.crt}' | base64 -d >ca.crt
#      kubectl create configmap kraken-ca --from-file ca.crt
# 3. Name your Gateway, which needs an HTTPS listener, and your host below. Then apply this file.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: kraken
spec:
  parentRefs: [{name: gateway}]
  hostnames: [registry.example.com]
  rules:
    - backendRefs: [{name: kraken, port: 5000}]
      timeouts: {request: 0s} # A large layer can take hours.
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: kraken
spec:
  targetRefs: [{group: "", kind: Service, name: kraken, sectionName: registry}]
  validation:
    hostname: kraken.default.svc.cluster.local
    caCertificateRefs: [{group: "", kind: ConfigMap, name: kraken-ca}]
