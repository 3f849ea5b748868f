# At the chart's periods, the probes of all pods would take most of the one emulated CPU.
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: slow-probes}
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: |
          !has(object.spec.containers[0].livenessProbe) ? [] : [
            JSONPatch{op: "add", path: "/spec/containers/0/startupProbe/periodSeconds", value: 10},
            JSONPatch{op: "add", path: "/spec/containers/0/readinessProbe/periodSeconds", value: 10},
            JSONPatch{op: "add", path: "/spec/containers/0/livenessProbe/periodSeconds", value: 60}
          ]
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: slow-probes}
spec: {policyName: slow-probes}
