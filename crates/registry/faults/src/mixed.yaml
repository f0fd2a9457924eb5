# The preset `mixed`. A test often shares its client with the controller, and expects its own requests to succeed.
# So errors go only to requests that are a controller's.
rules:
# Even the shortest test meets each of these once.
- {fault: serverError, controllerWrites: true, count: 1}
- {fault: lostResponse, controllerWrites: true, verbs: [create], count: 1}
- {fault: conflict, controllerWrites: true, verbs: [update], count: 1}

- {fault: serverError, controllerWrites: true, probability: 0.05}
- {fault: lostResponse, controllerWrites: true, probability: 0.1}
- {fault: conflict, controllerWrites: true, verbs: [update], probability: 0.1}
- {fault: tooManyRequests, controllerWrites: true, probability: 0.02}

# These users are never a test's, so their other changes fail too. Their reads and creates get only 429, because programs
# such as kube-controller-manager exit if one of those fails at their start.
- fault: serverError
  users: &controllers ['system:serviceaccount:*', 'system:kube-*']
  verbs: &changes [update, patch, delete]
  probability: 0.03
- {fault: lostResponse, users: *controllers, verbs: *changes, probability: 0.05}
- {fault: conflict, users: *controllers, verbs: [update], probability: 0.05}
- {fault: tooManyRequests, users: *controllers, probability: 0.01}

# A test may wait with a watch of one object, so only watches without a name end. An informer waits longer after each
# expiry, up to a minute, so there are only a few.
- {fault: watchEnd, names: [''], count: 1}
- {fault: watchEnd, names: [''], probability: 0.03}
- {fault: watchExpiry, names: [''], probability: 0.05, count: 2}

- {fault: watchLag, duration: 300ms, probability: 0.3}
- {fault: staleList, probability: 0.5}
- {fault: delay, duration: 100ms, probability: 0.05}
