# Keys for tests only. SOCKET stands for the path of the KMS plugin.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [aescbc: {keys: [{name: 'aescbckey-2026-01-02T03:04:05Z', secret: b25seSBmb3IgdGVzdHM6IGFlc2NiYywgMzIgYnl0ZXM=}]}]
- resources: [limitranges]
  providers: [aescbc: {keys: [{name: medium, secret: Zm9yIHRlc3RzOiAyNCBieXRlcywgY2Jj}]}]
- resources: [configmaps]
  providers: [aesgcm: {keys: [{name: long, secret: b25seSBmb3IgdGVzdHM6IGFlc2djbSwgMzIgYnl0ZXM=}]}]
- resources: [widgets.example.com]
  providers: [aesgcm: {keys: [{name: medium, secret: Zm9yIHRlc3RzOiAyNCBieXRlcywgZ2Nt}]}]
- resources: [events]
  providers: [aesgcm: {keys: [{name: short, secret: dGVzdHM6IDE2IGIsIGdjbQ==}]}]
- resources: [serviceaccounts, nodes]
  providers: [secretbox: {keys: [{name: box, secret: b25seSBmb3IgdGVzdHM6IGEgc2VjcmV0Ym94IGtleS4=}]}]
- resources: ['*.coordination.k8s.io', services]
  providers: [kms: {apiVersion: v2, name: plugin, endpoint: 'unix://SOCKET'}]
- resources: [resourcequotas]
  providers: [identity: {}]
- resources: ['*.*']
  providers: [aescbc: {keys: [{name: short, secret: dGVzdHM6IDE2IGIsIGNiYw==}]}]
