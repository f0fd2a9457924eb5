# Cluster of three storage members and two API servers on one machine. docs/install/compose.md has the steps to start it.

x-member: &member
  image: &image pintle:0.6.0
  command: [storage]
  restart: unless-stopped
  stop_grace_period: 95s

x-member-settings: &member-settings
  ETCD_DATA_DIR: /var/lib/pintle
  # How far back undo reaches. Deleted Secrets stay on the volumes for that long. "0" deletes the history.
  ETCD_HISTORY_RETENTION: 24h
  ETCD_INITIAL_CLUSTER: storage-1=https://storage-1:2380,storage-2=https://storage-2:2380,storage-3=https://storage-3:2380
  ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: https://0.0.0.0:2380
  ETCD_CERT_FILE: /pki/server.crt
  ETCD_KEY_FILE: /pki/server.key
  ETCD_TRUSTED_CA_FILE: /pki/ca.crt
  ETCD_PEER_CERT_FILE: /pki/peer.crt
  ETCD_PEER_KEY_FILE: /pki/peer.key
  ETCD_PEER_TRUSTED_CA_FILE: /pki/ca.crt
  ETCD_PEER_CERT_ALLOWED_CN: etcd-peer

x-apiserver: &apiserver
  image: *image
  command:
  - apiserver
  - --etcd-servers=https://storage-1:2379,https://storage-2:2379,https://storage-3:2379
  - --etcd-cafile=/pki/etcd/ca.crt
  - --etcd-certfile=/pki/apiserver-etcd-client.crt
  - --etcd-keyfile=/pki/apiserver-etcd-client.key
  - --secure-port=6443
  - --tls-cert-file=/pki/apiserver.crt
  - --tls-private-key-file=/pki/apiserver.key
  - --client-ca-file=/pki/ca.crt
  - --proxy-client-cert-file=/pki/front-proxy-client.crt
  - --proxy-client-key-file=/pki/front-proxy-client.key
  - --requestheader-client-ca-file=/pki/front-proxy-ca.crt
  - --requestheader-allowed-names=front-proxy-client
  - --requestheader-username-headers=X-Remote-User
  - --requestheader-group-headers=X-Remote-Group
  - --requestheader-extra-headers-prefix=X-Remote-Extra-
  - --authorization-mode=Node,RBAC
  - --enable-admission-plugins=NodeRestriction
  - --service-cluster-ip-range=10.96.0.0/12
  - --service-account-issuer=https://kubernetes.default.svc.cluster.local
  - --service-account-key-file=/pki/sa.pub
  - --service-account-signing-key-file=/pki/sa.key
  # This cluster has no controller manager.
  - --controllers
  - --root-ca-file=/pki/ca.crt
  restart: unless-stopped
  stop_grace_period: 95s
  # Single files, because the directory also has the keys of the CAs.
  volumes:
  - ./pki/ca.crt:/pki/ca.crt:ro
  - ./pki/apiserver.crt:/pki/apiserver.crt:ro
  - ./pki/apiserver.key:/pki/apiserver.key:ro
  - ./pki/apiserver-etcd-client.crt:/pki/apiserver-etcd-client.crt:ro
  - ./pki/apiserver-etcd-client.key:/pki/apiserver-etcd-client.key:ro
  - ./pki/etcd/ca.crt:/pki/etcd/ca.crt:ro
  - ./pki/front-proxy-ca.crt:/pki/front-proxy-ca.crt:ro
  - ./pki/front-proxy-client.crt:/pki/front-proxy-client.crt:ro
  - ./pki/front-proxy-client.key:/pki/front-proxy-client.key:ro
  - ./pki/sa.key:/pki/sa.key:ro
  - ./pki/sa.pub:/pki/sa.pub:ro

services:
  storage-1:
    <<: *member
    environment:
      <<: *member-settings
      ETCD_NAME: storage-1
      ETCD_ADVERTISE_CLIENT_URLS: https://storage-1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://storage-1:2380
    volumes:
    - storage-1:/var/lib/pintle
    - ./pki/etcd/ca.crt:/pki/ca.crt:ro
    - ./pki/etcd/server.crt:/pki/server.crt:ro
    - ./pki/etcd/server.key:/pki/server.key:ro
    - ./pki/etcd/peer.crt:/pki/peer.crt:ro
    - ./pki/etcd/peer.key:/pki/peer.key:ro
  storage-2:
    <<: *member
    environment:
      <<: *member-settings
      ETCD_NAME: storage-2
      ETCD_ADVERTISE_CLIENT_URLS: https://storage-2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://storage-2:2380
    volumes:
    - storage-2:/var/lib/pintle
    - ./pki/etcd/ca.crt:/pki/ca.crt:ro
    - ./pki/etcd/server.crt:/pki/server.crt:ro
    - ./pki/etcd/server.key:/pki/server.key:ro
    - ./pki/etcd/peer.crt:/pki/peer.crt:ro
    - ./pki/etcd/peer.key:/pki/peer.key:ro
  storage-3:
    <<: *member
    environment:
      <<: *member-settings
      ETCD_NAME: storage-3
      ETCD_ADVERTISE_CLIENT_URLS: https://storage-3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: https://storage-3:2380
    volumes:
    - storage-3:/var/lib/pintle
    - ./pki/etcd/ca.crt:/pki/ca.crt:ro
    - ./pki/etcd/server.crt:/pki/server.crt:ro
    - ./pki/etcd/server.key:/pki/server.key:ro
    - ./pki/etcd/peer.crt:/pki/peer.crt:ro
    - ./pki/etcd/peer.key:/pki/peer.key:ro
  apiserver-1:
    <<: *apiserver
    ports:
    - 6443:6443
  apiserver-2:
    <<: *apiserver
    ports:
    - 6444:6443

volumes:
  storage-1:
  storage-2:
  storage-3:
