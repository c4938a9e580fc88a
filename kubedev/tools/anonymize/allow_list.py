"""The fields that `kubedev anonymize` keeps. `KINDS` has the top-level objects, and `TYPES` has the nested ones.

Each definition is a string such as `"key:key operator,effect:enum | timeAdded"`:

- `field:rule` keeps a field and says how to anonymize it. `a,b:rule` gives several fields the same rule.
- A capitalized rule names another entry of `TYPES`. A lowercase rule is a method of `rules.Rules`, or one of the
  special rules in `copier.py`, such as `number` and `labels`. If the field is a list, the rule applies to each item.
- The fields after `|` don't affect scheduling, so they are dropped silently.
- A field that the definition doesn't mention is dropped and reported as unknown. If the definition ends with `| *`,
  such a field is dropped silently instead.
"""

from collections.abc import Mapping

from kubedev.tools.anonymize.public_names import words

__all__ = ["ANNOTATIONS", "CONDITIONS", "KINDS", "TYPES", "fields_of"]

REQUIRED, PREFERRED = (f"{one}DuringSchedulingIgnoredDuringExecution" for one in ("required", "preferred"))
META = (
    "namespace:namespace uid:uid labels:labels annotations:annotations ownerReferences:Owner "
    "creationTimestamp,deletionTimestamp:time resourceVersion:digits generation:number finalizers:finalizer | *"
)
DISKS = (
    "gcePersistentDisk,awsElasticBlockStore,azureDisk,cinder,portworxVolume,iscsi,rbd,csi,azureFile,"
    "vsphereVolume:Disk"
)
OTHER_DISKS = (
    "hostPath nfs cephfs fc flexVolume flocker glusterfs photonPersistentDisk quobyte scaleIO storageos"
)
REQUEST = (
    "deviceClassName:name selectors:DeviceSelector allocationMode:enum count,adminAccess:number "
    "tolerations:Toleration capacity:CapacityRequest"
)
DEVICE = (
    "attributes:attributes capacity:capacities consumesCounters:CounterSet nodeName:node nodeSelector:NodeSelector "
    "allNodes,bindsToNode,allowMultipleAllocations:number taints:Taint bindingConditions,bindingFailureConditions:key"
)
WORKLOAD = (
    "template:PodTemplate replicas,parallelism,completions,suspend,paused:number strategy:Strategy "
    "volumeClaimTemplates:VolumeClaimTemplate jobTemplate:JobTemplate | *"
)

KINDS: Mapping[str, str] = {
    "Pod": "metadata:PodMeta spec:PodSpec status:PodStatus",
    "Node": "metadata:NodeMeta spec:NodeSpec status:NodeStatus",
    "Namespace": "metadata:NamespaceMeta status:Phase | spec",
    "Service": "metadata:Meta spec:ServiceSpec | status",
    "ReplicationController": "metadata:Meta spec:ControllerSpec status:WorkloadStatus",
    "ReplicaSet": "metadata:ReplicaSetMeta spec:WorkloadSpec status:WorkloadStatus",
    **dict.fromkeys(
        ("Deployment", "StatefulSet", "DaemonSet", "Job"),
        "metadata:Meta spec:WorkloadSpec status:WorkloadStatus",
    ),
    "CronJob": "metadata:Meta spec:WorkloadSpec | status",
    "PodDisruptionBudget": "metadata:Meta spec:BudgetSpec status:BudgetStatus",
    "PriorityClass": "metadata:Meta value,globalDefault:number preemptionPolicy:enum | description",
    "RuntimeClass": "metadata:Meta handler:name overhead:Overhead scheduling:RuntimeScheduling",
    "LimitRange": "metadata:Meta spec:LimitRangeSpec",
    "ResourceQuota": "metadata:Meta spec,status:Quota",
    "PersistentVolumeClaim": "metadata:Meta spec:VolumeClaimSpec status:Phase",
    "PersistentVolume": "metadata:VolumeMeta spec:VolumeSpec status:Phase",
    "StorageClass": "metadata:Meta provisioner:provisioner volumeBindingMode,reclaimPolicy:enum "
    "allowedTopologies:TopologyTerm | parameters mountOptions allowVolumeExpansion",
    "CSINode": "metadata:NodeMeta spec:CSINodeSpec",
    "CSIDriver": "metadata:Meta spec:CSIDriverSpec",
    "CSIStorageCapacity": "metadata:Meta storageClassName:name capacity,maximumVolumeSize:amount "
    "nodeTopology:LabelSelector",
    "VolumeAttachment": "metadata:Meta spec:AttachmentSpec | status",
    "ResourceClaim": "metadata:Meta spec:ClaimSpec status:ClaimStatus",
    "ResourceClaimTemplate": "metadata:Meta spec:ClaimTemplate",
    "DeviceClass": "metadata:Meta spec:ClassSpec",
    "ResourceSlice": "metadata:SliceMeta spec:SliceSpec",
    "KubeSchedulerConfiguration": "percentageOfNodesToScore,parallelism,podInitialBackoffSeconds,"
    "podMaxBackoffSeconds:number profiles:Profile extenders:Extender | leaderElection clientConnection "
    "enableProfiling enableContentionProfiling delayCacheUntilActive",
    "KubeletConfiguration": "topologyManagerPolicy,topologyManagerScope,cpuManagerPolicy,memoryManagerPolicy:enum "
    "topologyManagerPolicyOptions,cpuManagerPolicyOptions,kubeReserved,systemReserved,evictionHard,evictionSoft,"
    "evictionSoftGracePeriod,evictionMinimumReclaim:settings reservedSystemCPUs:setting "
    "reservedMemory:MemoryReservation featureGates:gates | *",
}

TYPES: Mapping[str, str] = {
    # Metadata
    "Meta": f"name:name {META}",
    "PodMeta": f"name:pod {META}",
    "NodeMeta": f"name:node {META}",
    "NamespaceMeta": f"name:namespace {META}",
    "ReplicaSetMeta": f"name:replica_set {META}",
    "VolumeMeta": f"name:volume {META}",
    "SliceMeta": f"name:slice {META}",
    "Owner": "apiVersion:api_version kind:enum name:name uid:uid controller:number | *",
    "LabelSelector": "matchLabels:labels matchExpressions:requirement",
    "NodeSelector": "nodeSelectorTerms:NodeTerm",
    "NodeTerm": "matchExpressions:requirement matchFields:FieldRequirement",
    "FieldRequirement": "key:key operator:enum values:node",
    "Requirement": "key:key operator:enum values:value",
    # Pods
    "PodSpec": "containers,initContainers:Container resources:Resources overhead:amounts nodeName:node "
    "nodeSelector:labels affinity:Affinity tolerations:Toleration topologySpreadConstraints:Spread "
    "priority,hostNetwork,hostUsers,terminationGracePeriodSeconds:number priorityClassName,runtimeClassName:name "
    "schedulerName:scheduler preemptionPolicy,restartPolicy:enum schedulingGates:Gate volumes:Volume os:OS "
    "resourceClaims:PodClaim | ephemeralContainers activeDeadlineSeconds dnsPolicy dnsConfig serviceAccount "
    "serviceAccountName automountServiceAccountToken hostPID hostIPC shareProcessNamespace "
    "securityContext imagePullSecrets hostname hostnameOverride subdomain hostAliases readinessGates "
    "enableServiceLinks setHostnameAsFQDN",
    "Container": "name:container image:pod_image resources:Resources ports:Port restartPolicy:enum "
    "restartPolicyRules:RestartRule | command args "
    "workingDir env envFrom resizePolicy volumeMounts volumeDevices livenessProbe "
    "readinessProbe startupProbe lifecycle terminationMessagePath terminationMessagePolicy imagePullPolicy "
    "securityContext stdin stdinOnce tty",
    "RestartRule": "action:enum | *",
    "Resources": "requests,limits:amounts claims:ContainerClaim",
    "ContainerClaim": "name,request:name",
    "PodClaim": "name,resourceClaimName,resourceClaimTemplateName:name",
    "Port": "containerPort,hostPort:number protocol:enum hostIP:address | name",
    "OS": "name:enum",
    "Gate": "name:key",
    "Toleration": "key:key operator,effect:enum value:value tolerationSeconds:number",
    "Affinity": "nodeAffinity:NodeAffinity podAffinity,podAntiAffinity:PodAffinity",
    "NodeAffinity": f"{REQUIRED}:NodeSelector {PREFERRED}:WeightedNodeTerm",
    "WeightedNodeTerm": "weight:number preference:NodeTerm",
    "PodAffinity": f"{REQUIRED}:PodTerm {PREFERRED}:WeightedPodTerm",
    "WeightedPodTerm": "weight:number podAffinityTerm:PodTerm",
    "PodTerm": "labelSelector,namespaceSelector:LabelSelector namespaces:namespace "
    "topologyKey,matchLabelKeys,mismatchLabelKeys:key",
    "Spread": "maxSkew,minDomains:number topologyKey,matchLabelKeys:key labelSelector:LabelSelector "
    "whenUnsatisfiable,nodeAffinityPolicy,nodeTaintsPolicy:enum",
    "Volume": f"name:name persistentVolumeClaim:VolumeClaimSource ephemeral:Ephemeral {DISKS} | configMap secret "
    f"projected emptyDir downwardAPI gitRepo image {OTHER_DISKS}",
    "VolumeClaimSource": "claimName:name readOnly:number",
    "Ephemeral": "volumeClaimTemplate:VolumeClaimTemplate",
    "PodStatus": "phase,resize:enum reason:reason message:message startTime:time nominatedNodeName:node "
    "conditions:Condition containerStatuses,initContainerStatuses:ContainerStatus resourceClaimStatuses:PodClaim "
    "extendedResourceClaimStatus:ExtendedClaim resources:Resources allocatedResources:amounts "
    "nodeAllocatableResourceClaimStatuses:NodeClaim | *",
    "NodeClaim": "resourceClaimName:name | *",
    "Condition": "type,status:enum reason:reason message:message lastTransitionTime:time | *",
    "ContainerStatus": "name:container resources:Resources allocatedResources:amounts state:ContainerState | *",
    "ContainerState": "waiting:Waiting | *",
    "Waiting": "reason:enum | *",
    "ExtendedClaim": "resourceClaimName:name requestMappings:RequestMapping",
    "RequestMapping": "containerName:container resourceName:resource requestName:name",
    # Nodes
    "NodeSpec": "taints:Taint unschedulable:number | podCIDR podCIDRs providerID configSource externalID",
    "Taint": "key:key value:value effect:enum | timeAdded",
    "NodeStatus": "capacity,allocatable:amounts conditions:NodeCondition images:Image nodeInfo:NodeInfo "
    "declaredFeatures:name | *",
    "NodeCondition": "type,status:enum | *",
    "Image": "names:image sizeBytes:number",
    "NodeInfo": "kubeletVersion:kubelet_version containerRuntimeVersion:name | *",
    # Workloads and policies
    "ServiceSpec": "selector:labels | *",
    "ControllerSpec": "selector:labels replicas:number template:PodTemplate | *",
    "WorkloadSpec": f"selector:LabelSelector {WORKLOAD}",
    "WorkloadStatus": "active,succeeded,replicas,currentNumberScheduled,desiredNumberScheduled:number "
    "conditions:Condition | *",
    "Quota": "hard,used:quota_amounts scopes:enum scopeSelector:ScopeSelector",
    "ScopeSelector": "matchExpressions:Scope",
    "Scope": "scopeName,operator:enum values:name",
    "JobTemplate": "spec:WorkloadSpec | metadata",
    "PodTemplate": "metadata:Meta spec:PodSpec",
    "Strategy": "type:enum rollingUpdate:RollingUpdate",
    "RollingUpdate": "maxSurge,maxUnavailable:setting",
    "BudgetSpec": "selector:LabelSelector minAvailable,maxUnavailable:setting | unhealthyPodEvictionPolicy",
    "BudgetStatus": "disruptionsAllowed:number disruptedPods:disrupted_pods | *",
    "Overhead": "podFixed:amounts",
    "RuntimeScheduling": "nodeSelector:labels tolerations:Toleration",
    "LimitRangeSpec": "limits:Limit",
    "Limit": "type:enum max,min,default,defaultRequest,maxLimitRequestRatio:amounts",
    # Storage
    "Phase": "phase:enum | *",
    "VolumeClaimTemplate": "metadata:Meta spec:VolumeClaimSpec | apiVersion kind status",
    "VolumeClaimSpec": "accessModes,volumeMode:enum selector:LabelSelector resources:Resources volumeName:volume "
    "storageClassName,volumeAttributesClassName:name | dataSource dataSourceRef",
    "VolumeSpec": "accessModes,volumeMode,persistentVolumeReclaimPolicy:enum capacity:amounts claimRef:ClaimRef "
    f"storageClassName,volumeAttributesClassName:name nodeAffinity:VolumeAffinity {DISKS} | mountOptions local "
    f"{OTHER_DISKS}",
    "ClaimRef": "name:name namespace:namespace uid:uid | *",
    "VolumeAffinity": "required:NodeSelector",
    "Disk": "driver,volumeHandle,pdName,diskURI,iqn,monitors,pool,image:name volumeID:volume_id kind:enum "
    "readOnly:number | *",
    "TopologyTerm": "matchLabelExpressions:requirement",
    "CSINodeSpec": "drivers:NodeDriver",
    "NodeDriver": "name,nodeID:name topologyKeys:key allocatable:VolumeCount",
    "VolumeCount": "count:number",
    "CSIDriverSpec": "storageCapacity,attachRequired,preventPodSchedulingIfMissing:number | *",
    "AttachmentSpec": "attacher:name nodeName:node source:AttachmentSource",
    "AttachmentSource": "persistentVolumeName:volume inlineVolumeSpec:VolumeSpec",
    # Dynamic Resource Allocation
    "ClaimTemplate": "metadata:Meta spec:ClaimSpec",
    "ClaimSpec": "devices:DeviceClaim",
    "DeviceClaim": "requests:Request constraints:Constraint | config",
    "Request": f"name:name exactly,firstAvailable:Request {REQUEST}",
    "CapacityRequest": "requests:device_amounts",
    "Constraint": "requests:request_path matchAttribute,distinctAttribute:attribute",
    "DeviceSelector": "cel:CEL",
    "CEL": "expression:expression",
    "ClassSpec": "selectors:DeviceSelector extendedResourceName:resource | config",
    "ClaimStatus": "allocation:Allocation reservedFor:Consumer | devices",
    "Consumer": "apiGroup,name:name resource:enum uid:uid",
    "Allocation": "devices:AllocatedDevices nodeSelector:NodeSelector allocationTimestamp:time",
    "AllocatedDevices": "results:Result | config",
    "Result": "request:request_path driver:driver pool:pool device:device adminAccess:number shareID:uid "
    "tolerations:Toleration consumedCapacity:device_amounts bindingConditions,bindingFailureConditions:key",
    "SliceSpec": "driver:driver pool:Pool nodeName:node nodeSelector:NodeSelector "
    "allNodes,perDeviceNodeSelection:number devices:Device sharedCounters:CounterSet",
    "Pool": "name:pool generation,resourceSliceCount:number",
    "Device": f"name:device basic:Device {DEVICE}",
    "Attribute": "int:attribute_number bool:number string:device_word version:attribute_version",
    "Capacity": "value:amount requestPolicy:RequestPolicy",
    "RequestPolicy": "default,validValues:amount validRange:ValidRange",
    "ValidRange": "min,max,step:amount",
    "CounterSet": "name,counterSet:name counters:capacities",
    # Configuration files
    "Profile": "schedulerName:scheduler percentageOfNodesToScore:number plugins:Plugins pluginConfig:PluginConfig",
    "Plugins": "preEnqueue,queueSort,preFilter,filter,postFilter,preScore,score,reserve,permit,preBind,bind,"
    "postBind,multiPoint:PluginSet",
    "PluginSet": "enabled,disabled:Plugin",
    "Plugin": "name:enum weight:number",
    "PluginConfig": "name:enum args:PluginArgs",
    "PluginArgs": "apiVersion:api_version kind,defaultingType:enum minCandidateNodesPercentage,"
    "minCandidateNodesAbsolute,hardPodAffinityWeight,ignorePreferredTermsOfExistingPods,bindTimeoutSeconds:number "
    "addedAffinity:NodeAffinity resources:WeightedResource ignoredResources:resource ignoredResourceGroups:domain "
    "scoringStrategy:Scoring defaultConstraints:Spread shape:ShapePoint filterTimeout:setting",
    "Scoring": "type:enum resources:WeightedResource requestedToCapacityRatio:Shape",
    "WeightedResource": "name:resource weight:number",
    "Shape": "shape:ShapePoint",
    "ShapePoint": "utilization,score:number",
    "Extender": "urlPrefix:url filterVerb,preemptVerb,prioritizeVerb,bindVerb:name "
    "weight,nodeCacheCapable,ignorable:number managedResources:ManagedResource | enableHTTPS tlsConfig httpTimeout",
    "ManagedResource": "name:resource ignoredByScheduler:number",
    "MemoryReservation": "numaNode:number limits:amounts",
}

ANNOTATIONS: Mapping[str, str] = {
    "autopilot.gke.io/resource-adjustment": "name",
    "consul.hashicorp.com/connect-inject": "value",
    "dapr.io/enabled": "value",
    "deployment.kubernetes.io/revision": "digits",
    "gke-gcsfuse/volumes": "value",
    "gpu-fraction": "name",
    "gpu-memory": "name",
    "k8s.v1.cni.cncf.io/networks": "name",
    "kubernetes.io/config.mirror": "name",
    "kubernetes.io/limit-ranger": "name",
    "linkerd.io/inject": "value",
    "openshift.io/node-selector": "name",
    "pv.kubernetes.io/bind-completed": "value",
    "pv.kubernetes.io/bound-by-controller": "value",
    "resource.kubernetes.io/pod-claim-name": "name",
    "scheduler.alpha.kubernetes.io/defaultTolerations": "name",
    "scheduler.alpha.kubernetes.io/node-selector": "name",
    "scheduler.alpha.kubernetes.io/tolerationsWhitelist": "name",
    "scheduling.k8s.io/group-name": "name",
    "sidecar.istio.io/inject": "value",
    "sidecar.opentelemetry.io/inject": "value",
    "storage.alpha.kubernetes.io/migrated-plugins": "provisioners",
    "storageclass.kubernetes.io/is-default-class": "value",
    "vault.hashicorp.com/agent-inject": "value",
    "volume.beta.kubernetes.io/storage-class": "name",
    "volume.kubernetes.io/selected-node": "node",
    "vpaUpdates": "name",
}
"""The annotations that are kept, each with the rule for its value."""

POD_CONDITIONS = ("PodScheduled", "PodResizePending", "PodResizeInProgress", "DisruptionTarget")
NODE_CONDITIONS = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable")
CONDITIONS = {
    "PodStatus": POD_CONDITIONS,
    "NodeStatus": NODE_CONDITIONS,
    "WorkloadStatus": ("Complete", "Failed", "ReplicaFailure", "SuccessCriteriaMet", "FailureTarget"),
}
"""The types of conditions that are kept."""


def fields_of(definition: str) -> tuple[dict[str, str], frozenset[str]]:
    """Parse a definition into the rule for each kept field, and the set of fields that are dropped silently."""
    kept, _, dropped = definition.partition("|")
    groups = (group.split(":") for group in kept.split())
    return {field: rule for fields, rule in groups for field in fields.split(",")}, words(dropped)
