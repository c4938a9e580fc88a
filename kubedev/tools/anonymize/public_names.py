"""The well-known strings that `kubedev anonymize` keeps, because they say nothing private about a cluster."""

__all__ = [
    "API_VERSIONS",
    "CEL_WORDS",
    "DOMAINS",
    "ENUMS",
    "KEY_NAMES",
    "MESSAGE_WORDS",
    "NUMERIC_LABELS",
    "OBJECT_NAMES",
    "VALUES",
    "words",
]


def words(text: str) -> frozenset[str]:
    """Split a whitespace-separated list into a set."""
    return frozenset(text.split())


DOMAINS = words(
    """kubernetes.io k8s.io app.kubernetes.io apps.kubernetes.io batch.kubernetes.io beta.kubernetes.io
    failure-domain.beta.kubernetes.io feature.node.kubernetes.io node.kubernetes.io node-role.kubernetes.io
    node.cloudprovider.kubernetes.io resource.kubernetes.io deviceclass.resource.kubernetes.io
    statefulset.kubernetes.io topology.kubernetes.io kueue.x-k8s.io scheduling.x-k8s.io
    nvidia.com gpu.nvidia.com mig.nvidia.com compute-domain.nvidia.com amd.com gpu.amd.com intel.com gpu.intel.com
    habana.ai google.com aws.amazon.com vpc.amazonaws.com rdma cloud.google.com eks.amazonaws.com
    kubernetes.azure.com karpenter.sh ebs.csi.aws.com efs.csi.aws.com pd.csi.storage.gke.io disk.csi.azure.com
    file.csi.azure.com cinder.csi.openstack.org csi.vsphere.vmware.com pxd.portworx.com topology.gke.io
    topology.ebs.csi.aws.com topology.cinder.csi.openstack.org topology.disk.csi.azure.com example.com
    aws-node-termination-handler node.cluster.x-k8s.io node.cilium.io readiness.k8s.io
    readiness.gke.io node.gke.io nidhogg.uswitch.com remediator.kubernetes.azure.com kuma.io appmesh.k8s.aws
    startup-taint.cluster-autoscaler.kubernetes.io ignore-taint.cluster-autoscaler.kubernetes.io
    status-taint.cluster-autoscaler.kubernetes.io pod-security.kubernetes.io istio.io sidecar.istio.io linkerd.io
    clusterresourceoverrides.admission.autoscaling.openshift.io"""
)
"""Well-known driver names, and well-known prefixes of keys and resource names (`nvidia.com` in `nvidia.com/gpu`)."""

KEY_NAMES = words(
    """cpu memory pods storage ephemeral-storage gpu tpu fpga neuron neuroncore efa gaudi i915 xe pod-eni
    hostname os arch zone region instance-type metadata.name name instance component app control-plane master worker
    pod-template-hash controller-revision-hash controller-uid job-name pod-name pod-index queue-name pod-group
    pod-group.scheduling.sigs.k8s.io
    not-ready unreachable unschedulable disk-pressure memory-pressure pid-pressure network-unavailable
    out-of-service uninitialized CriticalAddonsOnly ToBeDeletedByClusterAutoscaler admission
    DeletionCandidateOfClusterAutoscaler shutdown unregistered agent-not-ready disrupted disruption outdated-revision
    registered initialized balloon-pod-resize draining drain sidecar-injection sidecarInjectorWebhook
    impending-node-termination spot-itn enforce istio-injection rev inject enabled gpumem gpumem-percentage gpucores
    dedicated environment group owner pool nodepool nodegroup project purpose role team tenant tier workload
    capacity-type gke-accelerator gke-nodepool gpu.present gpu.product gpu.family gpu.count gpu.memory gpu.replicas
    gpu.compute.major gpu.compute.minor mig.strategy mig.capable mig.config
    no-provisioner aws-ebs gce-pd azure-disk azure-file cinder portworx-volume vsphere-volume
    type index model uuid numa productName brand architecture profile parentUUID pcieRoot driverVersion
    cudaDriverVersion cudaComputeCapability multiprocessors"""
)
"""The names of keys, resources, and attributes. Each is kept whether it appears alone or as part of `domain/name`."""

OBJECT_NAMES = DOMAINS | words(
    """default kube-system kube-public kube-node-lease default-scheduler system-node-critical
    system-cluster-critical kubernetes"""
)
"""Names of objects that Kubernetes or a well-known driver creates."""

VALUES = OBJECT_NAMES | words(
    "true false True False linux windows amd64 arm64 present gpu mig spot on-demand none single mixed "
    "privileged baseline restricted enabled disabled"
)
"""Values of labels and taints."""

NUMERIC_LABELS = frozenset(
    f"nvidia.com/gpu.{name}" for name in ("count", "memory", "replicas", "compute.major", "compute.minor")
)
"""Labels whose values are numbers that describe hardware. Those numbers are kept."""

API_VERSIONS = words(
    """v1 apps/v1 batch/v1 batch/v1beta1 extensions/v1beta1 apps/v1beta1 apps/v1beta2 policy/v1 policy/v1beta1
    scheduling.k8s.io/v1 storage.k8s.io/v1 storage.k8s.io/v1beta1 node.k8s.io/v1 resource.k8s.io/v1
    resource.k8s.io/v1beta2 resource.k8s.io/v1beta1 resource.k8s.io/v1alpha3 resource.k8s.io/v1alpha2
    kubescheduler.config.k8s.io/v1 kubescheduler.config.k8s.io/v1beta3 kubescheduler.config.k8s.io/v1beta2
    kubelet.config.k8s.io/v1beta1"""
)

ENUMS = words(
    """In NotIn Exists DoesNotExist Gt Lt Equal NoSchedule PreferNoSchedule NoExecute TCP UDP SCTP Always OnFailure
    Never PreemptLowerPriority DoNotSchedule ScheduleAnyway Honor Ignore True False Unknown linux windows
    Pending Running Succeeded Failed Bound Available Released Lost Active Terminating Guaranteed Burstable BestEffort
    ReadWriteOnce ReadOnlyMany ReadWriteMany ReadWriteOncePod Filesystem Block Immediate WaitForFirstConsumer
    Retain Delete Recycle Managed managed Shared Dedicated ExactCount All pods Container Pod Recreate RollingUpdate
    Restart RestartAllContainers
    OnDelete OrderedReady Parallel Indexed NonIndexed Proposed InProgress Deferred Infeasible
    PodScheduled PodResizePending PodResizeInProgress DisruptionTarget Ready MemoryPressure DiskPressure PIDPressure
    NetworkUnavailable Unschedulable SchedulingGated SchedulerError PreemptionByScheduler TerminationByKubelet
    EvictionByEvictionAPI DeletionByTaintManager DeletionByPodGC UnexpectedAdmissionError TopologyAffinityError
    SMTAlignmentError NodeShutdown Terminated Preempting Preempted Evicted PodOSSelectorNodeLabelDoesNotMatch
    PodOSNotSupported DeadlineExceeded Error ContainerCreating PodInitializing ErrImagePull ImagePullBackOff
    InvalidImageName CreateContainerConfigError CreateContainerError RunContainerError CrashLoopBackOff
    Node Deployment ReplicaSet StatefulSet DaemonSet ReplicationController Job CronJob JobSet LeaderWorkerSet
    SysctlForbidden AppArmor SuccessCriteriaMet FailureTarget
    Complete ReplicaFailure FailedCreate PyTorchJob MPIJob RayCluster PersistentVolumeClaim ResourceClaim
    * PrioritySort SchedulingGates NodeName NodeUnschedulable TaintToleration NodeAffinity NodePorts NodeResourcesFit
    VolumeRestrictions NodeVolumeLimits VolumeBinding VolumeZone PodTopologySpread InterPodAffinity DynamicResources
    DefaultPreemption NodeResourcesBalancedAllocation ImageLocality DefaultBinder DefaultPreemptionArgs
    InterPodAffinityArgs NodeAffinityArgs NodeResourcesBalancedAllocationArgs NodeResourcesFitArgs
    PodTopologySpreadArgs VolumeBindingArgs DynamicResourcesArgs LeastAllocated MostAllocated RequestedToCapacityRatio
    System List none None static Static best-effort restricted single-numa-node container pod true false
    full-pcpus-only distribute-cpus-across-numa align-by-socket distribute-cpus-across-cores strict-cpu-reservation
    prefer-align-cpus-by-uncorecache prefer-closest-numa-nodes max-allowable-numa-nodes cpu memory ephemeral-storage
    pid memory.available nodefs.available nodefs.inodesFree imagefs.available imagefs.inodesFree
    containerfs.available containerfs.inodesFree pid.available allocatableMemory.available"""
)
"""The values that Kubernetes defines for fields such as `operator`, `phase` and `reason`."""

CEL_WORDS = words(
    """device driver attributes capacity allowMultipleAllocations cel bind has all exists exists_one existsOne filter
    map in size dyn int uint double string bool bytes list quantity isQuantity semver isSemver sign startsWith
    endsWith contains matches find findAll lowerAscii upperAscii trim split join replace substring indexOf lastIndexOf
    charAt isInteger asInteger asApproximateFloat add sub major minor patch isLessThan isGreaterThan compareTo
    optional of orValue hasValue value sets intersects equivalent min max sum isSorted"""
)
"""The variables, macros and functions of the Common Expression Language (CEL), which device selectors use."""

MESSAGE_WORDS = words(
    """0 a active affinity affinity/selector all allocatable allocate allocated already an and annotation anti-affinity
    any are available be because been being bind bound by can cannot capacity claim claims class condition conflict
    constraints consumption container Container controller could count CPUs create created deallocate deleted desc
    device devices did didn't disk do does doesn't due eligible enough ephemeral error Error exceed exceeds existing
    exist failed find filter for found free from gates had has have healthy helpful immediate in incoming Insufficient
    is it its label larger limit locality longer low many match max missing mode new no No node Node nodes not of on
    or persistent persistentvolume persistentvolumeclaim PersistentVolumeClaim PersistentVolumeClaims plugin pod Pod
    pod's Pod's pods ports Predicate preemption Preemption preemptionPolicy=Never previously quantity ReadWriteOncePod
    rejected request requested Requested required resource resourceclaim ResourceClaim Resources rpc rules running s
    same satisfy schedule scheduling Scheduling selector spread storage taint taints terminating than that the The
    Threshold to Too topology Topology unavailable Available unbound unexpected unhealthy unregistered unschedulable
    untolerated used using victims volume volumes waiting was were which with yet zone Allocate number nominated
    access blocked non-empty code Unknown PersistentVolume PersistentVolume's PVC pv pvc StorageClass ResourceSlice
    CEL another in-use non-existent admin as attached deallocation disabled feature invalid internal key runtime
    resources satisfied schedulable scheduler-enforced still subrequests supported unsupported value
    exceeded forbidden limited must quota specify"""
)
"""The words of the scheduler's and the kubelet's messages."""
