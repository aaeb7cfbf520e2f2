# The account by which Skein's agents use a KubeVirt or Harvester cluster: kubectl apply -f skein.yaml
# docs/how-to/kubevirt.md says what each right is for, and how the agents get their token.
apiVersion: v1
kind: Namespace
metadata:
  name: skein
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: skein-agent
  namespace: skein
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: skein-agent
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  - apiGroups: [kubevirt.io]
    resources: [virtualmachineinstances]
    verbs: [get, list]
  - apiGroups: [kubevirt.io]
    resources: [virtualmachineinstancemigrations]
    verbs: [get, list, create, delete] # to delete a migration aborts it
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: skein-agent
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: skein-agent
subjects:
  - kind: ServiceAccount
    name: skein-agent
    namespace: skein
---
# A role cannot tell one migration from another. This policy (Kubernetes 1.30 and later) can: the account aborts only
# Skein's migrations, and makes only those that name their node and stay within the cluster.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: skein-agent
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [kubevirt.io]
        apiVersions: ["*"]
        resources: [virtualmachineinstancemigrations]
        operations: [CREATE, DELETE]
  matchConditions:
    - name: skein-agent
      expression: request.userInfo.username == "system:serviceaccount:skein:skein-agent"
  validations:
    - expression: request.name.startsWith("skein-")
      message: Skein's account may touch only migrations whose names begin with skein-
    - expression: >-
        request.operation != "CREATE" ||
        (has(object.spec.addedNodeSelector) && "kubernetes.io/hostname" in object.spec.addedNodeSelector &&
         !has(object.spec.sendTo) && !has(object.spec.receive))
      message: a migration of Skein's must name a node of this cluster in addedNodeSelector (KubeVirt 1.6 or later)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: skein-agent
spec:
  policyName: skein-agent
  validationActions: [Deny]
