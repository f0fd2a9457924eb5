# What the pages take for granted. Every command of a page runs, in its order, unless `skip` names it. The output must
# have the lines that a `console` block shows, in which times, sizes, IDs and revisions may differ. A command must
# succeed, unless the block shows its error.
#
#   page      path of the page
#   needs     commands that must succeed, or the test is skipped with the advice
#   replace   example values, and what to use instead
#   files     files to create, each from the code block of the page that has this text
#   setup     commands to run first
#   before    commands to run before the first command that has this text
#   skip      commands that have this text, and the reason why they can't run
#   check     commands to run last
#
# In the page and in these commands, 10.0.0.N becomes 127.0.0.N, the ports 2379 to 2381, 6443 and 8001 become free ones,
# and /etc and /var move into the directory of the test. prelude.sh defines the functions.

opentofu:
  page: tests/clients/manual/programs/opentofu/session.md
  needs: {command -v tofu: "install tofu (conda-forge: opentofu terraform-provider-kubernetes), or set TOFU"}

storage_migrator:
  page: tests/clients/manual/programs/storage-migrator/session.md
  needs:
    prints v1.34 kube-controller-manager --version:
      "install kube-controller-manager (conda-forge: kubernetes-server=1.34), or set KUBERNETES_SERVER_BIN"

traefik:
  page: tests/clients/manual/programs/traefik/session.md
  needs: {command -v traefik: "install traefik (conda-forge: traefik), or set TRAEFIK"}

readme:
  page: README.md
  replace: {cargo dev: pintle dev}
  skip:
    cargo tests: it runs this test
    cargo install: "`cargo xtask long install` runs it"
    pintle-load watch: the page on load testing runs it on a cluster
    pintle dev kill: the page on chaos testing runs it on a cluster
    pintle-chaos verify: the page on chaos testing runs it on a cluster
  check: ["prints '^5$' kubectl get deploy/web -o jsonpath={.spec.replicas}"]

development_server:
  page: docs/start/development-server.md
  setup:
  - DEV_PORT=6443
  - &project mkdir -p config/{crd,samples} && cp "$REPOSITORY/crates/testing/operator/crd.yaml" config/crd
  - kubectl create configmap sample --dry-run=client -o yaml >config/samples/sample.yaml
  before:
    --enable-admission-plugins: [kubectl get crd/greetings.example.com configmap/sample]
    --nodes 3: [DEV_PORT=0]
  check: [retry kubectl --context=apiserver-2 get --raw /readyz]

testing_operators:
  page: docs/start/testing-operators.md
  replace: {go test ./...: "sh -c '$KUBEBUILDER_ASSETS/kube-apiserver --version'"}
  setup: [*project]
  skip: {cargo tests: "`cargo verify --all` runs the example"}

api_faults:
  page: docs/start/api-faults.md
  replace: {go test ./...: "sh -c '$KUBEBUILDER_ASSETS/kube-apiserver --version'"}
  files: {rules.yaml: "seed: 7"}

cluster_copy:
  page: docs/start/cluster-copy.md
  replace: {"--at 03:00": --at "$moment"}
  setup:
  - pintle dev
  - kubectl create configmap prices
  - (cd .pintle/storage && pintle ctl --endpoints "unix://$PWD/etcd.sock" snapshot save ../../snapshot.db) && gzip snapshot.db
  - sleep 3 && moment=$(date -u +%FT%T.%3NZ) && kubectl delete configmap prices
  - ln -s .pintle/storage-archive archive && cp .pintle/pki/archive.key .
  check:
  - kubectl get clusterrole/cluster-admin configmap/prices
  - gunzip snapshot.db.gz && python3 -m zipfile -c snapshot.zip archive.key snapshot.db
  - pintle dev --from snapshot.zip --data-dir zipped && kubectl get configmap/prices --kubeconfig zipped/kubeconfig

admission:
  page: docs/guides/admission.md
  files: {admission.yaml: "kind: AdmissionConfiguration"}
  setup: [pintle dev --in-memory, mkdir -p /etc/kubernetes/validating-policies]

audit:
  page: docs/guides/audit.md
  files: {policy.yaml: "kind: Policy"}
  setup: [mkdir -p /var/log/pintle]
  check: [kubectl create configmap audited, retry grep audited /var/log/pintle/audit.log]

authentication:
  page: docs/guides/authentication.md
  check:
  - retry kubectl create token default >/dev/null
  - prints serviceaccount:default:default kubectl auth whoami --kubeconfig /dev/null --token "$(cat attempt.log)"
    --certificate-authority .pintle/pki/ca.crt --server "$(kubectl config view -o jsonpath={..server})"

authorization:
  page: docs/guides/authorization.md
  setup: [pintle dev --in-memory, shop]
  before:
    kubectl auth can-i: [retry kubectl auth can-i create deployments --namespace=shop --as=jane]

encryption:
  page: docs/guides/encryption.md
  replace: {"secret: KEY": "secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}
  files: {encryption.yaml: "kind: EncryptionConfiguration"}
  setup: [pintle dev, kubectl create secret generic a, kubectl create secret generic b]
  check: ["! prints ' stale ' pintle encryption status"]
  skip: {ignoreStoreReadError: it needs a damaged value; tests/operations/encryption has one}

revocation:
  page: docs/guides/revocation.md
  setup:
  - pintle dev --in-memory
  - kubectl create namespace pintle
  - mkdir -p /etc/kubernetes && cp -r .pintle/pki /etc/kubernetes
  before:
    alice.crt:
    - openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=alice/O=developers
      -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -keyout alice.key -out alice.crt
  check: [kubectl get configmap pintle-crl --namespace pintle]

archive:
  page: docs/operations/archive.md
  replace: {"s3://backups/prod": archive, "'10m ago'": '"$moment"', pintle ctl snapshot: retry pintle ctl snapshot}
  setup: [&ports CLIENT_PORT=:2379 PEER_PORT=:2380, &cluster founder a 1 && founder b 2 && founder c 3, healthy 1]
  before:
    pintle ctl archive status:
    - retry pintle ctl archive verify archive
    - moment=$(date --utc +%FT%T.%3NZ) && sleep 1 && pintle ctl put greeting hello
    pintle encryption status: [pintle dev --in-memory]

backup:
  page: docs/operations/backup.md
  replace:
    pintle ctl member remove ID: 'retry pintle ctl member remove "$(member_id 3)"'
    pintle ctl member add: retry pintle ctl member add
  setup: [*ports, *cluster, healthy 1]
  before:
    pintle ctl snapshot save: [pintle ctl put greeting hello]
    pintle ctl snapshot restore: [stop storage-a && stop storage-b && stop storage-c && rm -r data-*]
    pintle ctl endpoint health:
    - mv /var/lib/pintle/storage data-a
    - for member in b:2 c:3; do pintle ctl snapshot restore backup.db --data-dir data-${member%:*} --name ${member%:*}
      --initial-advertise-peer-urls http://10.0.0.${member#*:}:2380
      --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380; done >restored
    - token=$(grep --only-matching --max-count 1 -- '--initial-cluster-token[ =][^ ]*' restored)
    - founder a 1 $token && founder b 2 $token && founder c 3 $token
    - healthy 1 && healthy 2 && healthy 3
    - prints hello pintle ctl get greeting
    endpoint status:
    - stop storage-c; rm -r data-c
    - founder c 3 --initial-cluster-state existing $token && retry pintle ctl member promote "$(member_id 3)"
    - stop storage-a

chaos_testing:
  page: docs/operations/chaos-testing.md
  # The runs are short, and no limit depends on the speed of the machine.
  replace:
    sleep 10: sleep 1
    --duration 20s: --duration 3s --scenarios objects --request-timeout 1m
    --duration 10m: --duration 1s --scenarios objects --request-timeout 1m
    gap 2s: gap 4m
    https://10.0.0.1:6443: $(server 1)
    https://10.0.0.2:6443: $(server 2)
    admin.conf: .pintle/kubeconfig
  setup: ['server() { kubectl config view --minify --context "apiserver-$1" -o jsonpath={..server}; }']
  before:
    pintle dev status: [retry grep "is ready again" .pintle/cluster/faults.log]
    --fault-log: [retry grep "apiserver-2 is ready again" .pintle/cluster/faults.log]
  skip: {pintle-chaos control-plane: the suite chaos runs it}
  check: [grep longestGap run.json]

disk_damage:
  page: docs/operations/disk-damage.md
  setup: [mkdir -p /var/lib, pintle dev --data-dir /var/lib/pintle, stop dev]
  skip: {accept-loss: it needs a damaged log; tests/operations/storage/repair.rs has one}

etcd_migration:
  page: docs/operations/etcd-migration.md
  setup: [*ports, member a 1, healthy 1, export ETCDCTL_ENDPOINTS=http://10.0.0.1:2379]
  skip:
    --cacert ca.crt: it needs etcd; tests/operations/storage/migration.rs has one
    etcdutl: the same

flow_control:
  page: docs/operations/flow-control.md
  setup: [pintle dev --in-memory]

high_availability:
  page: docs/operations/high-availability.md
  setup: [pintle dev --in-memory]

history:
  page: docs/operations/history.md
  replace: {"--at 03:00": --at 0s}
  setup: [pintle dev, shop]
  before:
    # History knows times only to a second, and the Deployment may be younger than that.
    --at 0s: [retry pintle history deploy/web -n shop --at 0s]
    pintle undelete:
    - pintle ctl snapshot save snapshot.db --endpoints unix://$PWD/.pintle/storage/etcd.sock
    - "echo '{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets], providers: [identity: {}]}]}' > encryption.yaml"
    - kubectl delete namespace shop
    pintle revert:
    - kubectl create rolebinding deploy -n shop --clusterrole edit --serviceaccount ci:deploy
    - retry kubectl scale deploy/web -n shop --replicas 0 --as system:serviceaccount:ci:deploy
  check: [kubectl get deploy/web -n shop]

history_on_kube_apiserver:
  page: docs/operations/history-on-kube-apiserver.md
  replace: {"--since 03:00 --until 03:10": --since "$since" --until "$until"}
  files: {guard.yaml: "kind: ValidatingAdmissionPolicy"}
  # Pintle's API server and storage stand in for kube-apiserver and etcd, with the certificates of `pintle dev`.
  setup:
  - pintle dev --no-archive -- --embedded-storage-listen-client-urls=https://127.0.0.1:2379
    --embedded-storage-{cert-file=.pintle/pki/server.crt,key-file=.pintle/pki/server.key,trusted-ca-file=.pintle/pki/ca.crt}
  - pki=/etc/kubernetes/pki/etcd && mkdir -p $pki /var/lib && cp .pintle/pki/ca.crt $pki
  - for suffix in crt key; do cp .pintle/pki/admin.$suffix $pki/healthcheck-client.$suffix; done
  before:
    pintle history:
    - retry pintle ctl archive verify /var/lib/etcd-archive
    - shop && retry prints web pintle history -n shop --archive /var/lib/etcd-archive
    - since=$(date --utc +%FT%T.%3NZ) && kubectl delete namespace shop && until=$(date --utc +%FT%T.%3NZ)
    - retry pintle undelete namespace/shop --archive /var/lib/etcd-archive
    kubectl label: [pintle undelete namespace/shop --archive /var/lib/etcd-archive --apply, kubectl apply -f guard.yaml]
  check: [retry prints 'remove the label' kubectl delete namespace shop --dry-run=server]

load_testing:
  page: docs/operations/load-testing.md
  # The runs are small, and no threshold depends on the speed of the machine.
  replace:
    --watchers 5000: --watchers 5 --objects 2 --seconds 0.2 --max-rate 20
    --watchers 1000: --watchers 5 --objects 2
    --seconds 30: --seconds 1
    --rate 500: --rate 20 --clients 2 --namespaces 1
    --count 5000: --count 5 --clients 2 --namespaces 1
    --nodes 500: --nodes 2 --pods-per-node 1
    definitions --count 1000: definitions --count 2 --size 2000 --settle-seconds 0
    100ms: 50s
    --max-regression 20: --max-regression 10000000
  check: [grep --quiet '<svg' load.html, grep keptUp before.json]

logs_and_traces:
  page: docs/operations/logs-and-traces.md
  replace: {kubectl proxy &: start proxy kubectl proxy --port=8001 && wait_for_log proxy Starting, seconds=30: seconds=1}
  setup: [pintle dev --in-memory]
  skip: {go tool pprof: it needs Go, /debug/pprof/heap: debug builds lack jemalloc}

monitoring:
  page: docs/operations/monitoring.md
  setup: [*ports, member a 1 --listen-metrics-urls http://127.0.0.1:2381, healthy 1]
  check: ["prints '^etcd_server_has_leader 1$' curl --silent http://127.0.0.1:2381/metrics"]

storage:
  page: docs/operations/storage.md
  replace: {DIR: .pintle/storage, update ID: 'update "$(member_id)"'}
  setup: [*ports, pintle dev]
  before:
    pintle storage: [stop dev]
    pintle ctl member list: [healthy 1]

storage_cluster:
  page: docs/operations/storage-cluster.md
  replace:
    pintle ctl member add: retry pintle ctl member add
    pintle ctl member promote ee0039dc38d608d2: 'retry pintle ctl member promote "$(member_id 4)"'
  setup: [*ports, founder b 2 && founder c 3]
  before:
    pintle ctl endpoint health: [healthy 1 && healthy 2 && healthy 3]
    member promote:
    - member d 4 --initial-cluster-state existing
      --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380,d=http://10.0.0.4:2380
  skip: {move-resources: tests/operations/durable/several_clusters.rs runs it}

top_and_trace:
  page: docs/operations/top-and-trace.md
  replace: {",https://10.0.0.2:6443": "", "id=17'": "id='$id"}
  setup:
  - DEV_PORT=6443
  - pintle dev --in-memory --load docs/start/tour/deployment.yaml
  - cp docs/start/tour/deployment.yaml . && kubectl run web --image web:1 --dry-run=client -o yaml >pod.yaml
  - kubectl get --raw /debug/trace >/dev/null
  - kubectl create rolebinding jane --clusterrole edit --user jane && retry kubectl auth can-i create pods --as jane
  before:
    "?id=": ["id=$(kubectl get --raw /debug/trace | grep -Po -m 1 '\"id\":\\K[0-9]+' | head -n 1)"]

troubleshooting:
  page: docs/operations/troubleshooting.md
  replace:
    sleep 10: "! kubectl get pods --as nobody"
    pintle trace get: prints "to allow it" pintle trace get
    endpoints URL: endpoints http://10.0.0.1:2379
  setup: [pintle dev --in-memory, shop, *ports, member a 1, healthy 1]
  before:
    # The call of a webhook that is down, so that the metrics have a line for it.
    webhook_admission_duration:
    - "kubectl create -f - <<<'{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
      metadata: {name: down}, webhooks: [{name: down.example.com, clientConfig: {url: \"https://127.0.0.1:8001\"},
      rules: [{operations: [CREATE], apiGroups: [\"\"], apiVersions: [v1], resources: [secrets]}],
      sideEffects: None, admissionReviewVersions: [v1]}]}'"
    - retry prints 'failed calling webhook' kubectl create secret generic a --dry-run=server
  skip: {journalctl: it needs systemd, " logs ": it needs a kubelet}
