# Life cycles whose steps need values that fit together, which random changes rarely have.
scenario:
  - [{method: POST, path: /api/v1/namespaces/test/pods, body: {metadata: {name: case00000}, spec: $podSpec}}, $podStep, $podStep, $podStep, $podStep, $podStep]
  - [{method: POST, path: /api/v1/namespaces/test/services, body: {metadata: {name: case00000}, spec: $serviceSpec}}, $serviceStep, $serviceStep, $serviceStep, $serviceStep]
  - [{method: POST, path: /apis/batch/v1/namespaces/test/jobs, body: {metadata: {name: case00000}, spec: $jobSpec}}, $jobStep, $jobStep, $jobStep, $jobStep]
  - [{method: POST, path: /api/v1/namespaces/test/persistentvolumeclaims, body: {metadata: {name: case00000}, spec: $claimSpec}}, $claimStep, $claimStep, $claimStep, $claimStep]
  - [{method: POST, path: /apis/resource.k8s.io/v1/namespaces/test/resourceclaims, body: {metadata: {name: case00000}, spec: $deviceClaim}}, $deviceStep, $deviceStep, $deviceStep]
  - [{method: PUT, path: /api/v1/namespaces/test/services/case00000/status, body: {metadata: {name: case00000, uid~: gone}, spec: $serviceSpec}}]
  - - {method: POST, path: /apis/apps/v1/namespaces/test/deployments, body: {metadata: {name: case00000}, spec: {selector: $selector, template: $template}}}
    - method: PATCH
      path: /apis/apps/v1/namespaces/test/deployments/case00000
      type: application/merge-patch+json
      body: {apiVersion: $appsVersion, spec: {replicas~: 2, revisionHistoryLimit~: null, strategy~: null, rollbackTo~: {revision: 1}}}
  - - {method: POST, path: /apis/autoscaling/v2/namespaces/test/horizontalpodautoscalers, body: {metadata: {name: case00000}, spec: {scaleTargetRef: $scaleTarget, maxReplicas: 3}}}
    - method: PATCH
      path: /apis/autoscaling/v2/namespaces/test/horizontalpodautoscalers/case00000
      type: application/merge-patch+json
      body: {apiVersion: autoscaling/v1, spec: {targetCPUUtilizationPercentage~: 50}}

appsVersion: [apps/v1beta1, apps/v1beta2, extensions/v1beta1, apps/v3]
strategic: [application/strategic-merge-patch+json]
someTime: ["2001-02-03T04:05:06Z", "2002-02-03T04:05:06Z", null]
podStep:
  - {method: PATCH, path: /api/v1/namespaces/test/pods/case00000/resize, type: $strategic, body: {spec: $resize}}
  - {method: PATCH, path: /api/v1/namespaces/test/pods/case00000/resize, type: $strategic, body: {spec: $resize}}
  - method: PATCH
    path: /api/v1/namespaces/test/pods/case00000/ephemeralcontainers
    type: $strategic
    body: {spec: {ephemeralContainers: [{name: $string, image: $string, targetContainerName~: $string}]}}
  - method: PATCH
    path: /api/v1/namespaces/test/pods/case00000/status
    type: $strategic
    body:
      status:
        phase~: $podPhase
        podIP~: 192.0.2.1
        nominatedNodeName~: a
        containerStatuses: [{name: a, state: $containerState, resources~: $resources}]
  - method: PATCH
    path: /api/v1/namespaces/test/pods/case00000
    type: $strategic
    body: {spec: {activeDeadlineSeconds~: $integer, schedulingGates~: null, nodeSelector~: {a: $string}, containers~: [{name: a, image: $string}]}}
  - {method: POST, path: /api/v1/namespaces/test/pods/case00000/binding, body: {metadata: {name: case00000, annotations~: {a: b}}, target: {name: node, kind~: $string}}}
  - {method: POST, path: /api/v1/namespaces/test/pods/case00000/eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: case00000}, deleteOptions: $deleteOptions}}
  - {method: GET, path: /api/v1/namespaces/test/pods/case00000}
resize:
  - {containers: [{name: a, resources: $resources, resizePolicy~: [{resourceName: cpu, restartPolicy: RestartContainer}]}]}
  - {containers: [{name: a, resources: {limits~: null, requests~: {cpu: 200m, ephemeral-storage~: 1Gi}}}]}
  - {initContainers: [{name: init, resources: $resources}]}
  - {resources: $resources}
podPhase: [Running, Succeeded, Failed]
containerState: [{running: {}}, {terminated: {exitCode: $integer}}, {waiting: {}}]

serviceStep:
  - {method: PUT, path: /api/v1/namespaces/test/services/case00000, body: {metadata: {name: case00000}, spec: $serviceSpec}}
  - {method: PATCH, path: /api/v1/namespaces/test/services/case00000, type: application/merge-patch+json, body: {spec: $serviceSpec}}
  - method: PATCH
    path: /api/v1/namespaces/test/services/case00000
    type: $strategic
    body: {spec: {type~: $serviceType, ipFamilyPolicy~: $familyPolicy, ipFamilies~: $families, clusterIP~: "", clusterIPs~: null}}
  - method: PATCH
    path: /api/v1/namespaces/test/services/case00000/status
    type: $strategic
    body: {status: {loadBalancer: {ingress: [{ip~: 192.0.2.1, hostname~: a.invalid, ipMode~: Proxy}]}}}
serviceType: [ClusterIP, NodePort, LoadBalancer, ExternalName]
familyPolicy: [SingleStack, PreferDualStack, RequireDualStack]
families: [[IPv4], [IPv6], [IPv4, IPv6], null]

jobStep:
  - method: PATCH
    path: /apis/batch/v1/namespaces/test/jobs/case00000/status
    type: $strategic
    body:
      status:
        conditions~: [{type: $jobCondition, status: "True"}, {type: $jobCondition, status: $conditionStatus}]
        startTime~: $someTime
        completionTime~: $someTime
        active~: $integer
        ready~: $integer
        succeeded~: $integer
        completedIndexes~: "0-1"
        failedIndexes~: "1"
  - method: PATCH
    path: /apis/batch/v1/namespaces/test/jobs/case00000
    type: $strategic
    body: {spec: {suspend~: $boolean, completions~: $integer, parallelism~: $integer, template~: {spec: {nodeSelector~: {a: b}, containers~: [{name: a, resources: $resources}]}}}}
jobCondition: [Complete, Failed, FailureTarget, SuccessCriteriaMet, Suspended]

claimStep:
  - method: PATCH
    path: /api/v1/namespaces/test/persistentvolumeclaims/case00000/status
    type: $strategic
    body: {status: {phase: Bound, capacity~: {storage: $size}, allocatedResources~: {storage: $size}}}
  - method: PATCH
    path: /api/v1/namespaces/test/persistentvolumeclaims/case00000
    type: $strategic
    body: {spec: {resources~: {requests: {storage: $size}}, volumeName~: $string, storageClassName~: $string, volumeAttributesClassName~: $string}}
size: [1Gi, 2Gi, 512Mi, 1024Mi]

deviceStep:
  - method: PATCH
    path: /apis/resource.k8s.io/v1/namespaces/test/resourceclaims/case00000/status
    type: $strategic
    body:
      status:
        allocation: $allocation
        reservedFor~: [{resource: pods, name: a, uid: $string}]
        devices~: [{driver: a.invalid, pool: a, device: $string, networkData~: {ips: [$badAddress]}}]
allocation: [null, {devices: {results: [{request: $deviceRequest, driver: a.invalid, pool: a, device: a}]}, nodeSelector~: $nodeSelector}]
deviceRequest: [a, a, a/a, b]
