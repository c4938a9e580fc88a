"""Lab 18's broken cluster: two jobs that block each other, one of which wouldn't fit even by itself."""

from functools import partial

from kubedev.api.objects import Pod
from kubedev.course._gpu_apps import PLUGIN, deployment, gpu_cluster
from kubedev.course._repairs import PLUGIN_DAEMON_SET, JobRecord, holds_idle_gpus, is_working
from kubedev.course.lab18._jobs import GPUS_PER_NODE, Job, gpus_per_pod, pods_of
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Cluster, Goal, Scenario
from kubedev.lab.teaching.scenario import hints_until, hints_while

JOBS = (Job("vision", 3, 2), Job("translate", 5, 2))


def _start() -> Cluster:
    cluster = gpu_cluster(*[GPUS_PER_NODE] * 3, name="broken")
    cluster.apply(PLUGIN)
    cluster.apply(deployment("inference", {GPU: 1}, "2Gi", replicas=2))
    cluster.advance(60)
    cluster.apply("".join(job.manifest() for job in JOBS))
    cluster.advance(900)
    return cluster


def _gets_work_done(cluster: Cluster, name: str) -> bool:
    job = JobRecord(cluster, name)
    working = sum(is_working(cluster, pod) for pod in pods_of(cluster, name))
    return job.succeeded + working >= int(job.manifest["spec"]["completions"]) > 0


def _is_gone_unfinished(cluster: Cluster, name: str) -> bool:
    return (
        f"Job/default/{name}" not in cluster.state.store.workloads and not JobRecord(cluster, name).succeeded
    )


def _is_the_same_work(cluster: Cluster, original: Job) -> bool:
    if _is_gone_unfinished(cluster, original.name):
        return False
    job = JobRecord(cluster, original.name)
    spec, (container,) = job.manifest["spec"], job.manifest["spec"]["template"]["spec"]["containers"]
    command = [*container.get("command", ()), *container.get("args", ())]
    return bool(
        (job.most_at_once if job.succeeded else spec["parallelism"]) >= spec["completions"]
        and spec["completions"] * gpus_per_pod(job.manifest) == original.pod_count * original.gpus_per_pod
        and command == ["gpu-workload", "--wait-for-peers", "--seconds", str(original.seconds)]
    )


def _both_are_the_same_work(cluster: Cluster) -> bool:
    return all(_is_the_same_work(cluster, job) for job in JOBS)


def _count_original_inference_pods(cluster: Cluster) -> int:
    return sum(pod.phase == "Running" and not pod.creation_timestamp for pod in _inference_pods(cluster))


def _inference_pods(cluster: Cluster) -> list[Pod]:
    return [pod for pod in cluster.state.store.pods.values() if pod.labels.get("app") == "inference"]


def _has_same_gpus(cluster: Cluster) -> bool:
    nodes = cluster.state.store.nodes.values()
    return [node.capacity.get(GPU) and node.capacity[GPU].value() for node in nodes] == [GPUS_PER_NODE] * 3


def _is_spoiled(cluster: Cluster, name: str) -> bool:
    """Return whether a Job has failed, or has done some of its work without all of its pods."""
    job = JobRecord(cluster, name)
    return job.has_failed or job.ran_short_of_pods


def _find_dead_end(cluster: Cluster) -> str:
    if _count_original_inference_pods(cluster) < 2:
        return "A pod of `inference` is gone, and a replacement doesn't count."
    if not _has_same_gpus(cluster):
        return "The cluster's nodes or GPUs have changed, and this exercise doesn't allow that."
    if _is_spoiled(cluster, "vision"):
        return "`vision` has failed, or has done some of its work without all of its pods."
    if _is_gone_unfinished(cluster, "vision"):
        return "The Job `vision` is gone, and it never did its work."
    return ""


def _is_suspended(cluster: Cluster, name: str) -> bool:
    return bool(cluster.state.store.workloads[f"Job/default/{name}"].manifest["spec"].get("suspend"))


def _translate_has_large_pods(cluster: Cluster) -> bool:
    return gpus_per_pod(JobRecord(cluster, "translate").manifest) > 1


def _must_be_created_again(cluster: Cluster, job: Job) -> bool:
    """Return whether a Job exists that has failed, or has done work that doesn't count."""
    did_other_work = JobRecord(cluster, job.name).succeeded and not _is_the_same_work(cluster, job)
    exists = f"Job/default/{job.name}" in cluster.state.store.workloads
    return exists and bool(did_other_work or _is_spoiled(cluster, job.name))


def _replace_translate(cluster: Cluster, job: Job) -> None:
    cluster.kubectl("""patch job translate -p '{"spec": {"suspend": true}}'""")
    cluster.kubectl("wait job/vision --for=condition=complete --timeout=1h")
    cluster.kubectl("apply --force -f -", job.manifest())


def _take_turns(cluster: Cluster) -> None:
    _replace_translate(cluster, JOBS[1])


def _delete_inference(cluster: Cluster) -> None:
    cluster.kubectl("delete deployment inference")
    _take_turns(cluster)


def _drop_the_wait(cluster: Cluster) -> None:
    manifests = "".join(job.manifest().replace('"--wait-for-peers", ', "") for job in JOBS)
    cluster.kubectl("apply --force -f -", manifests)
    cluster.advance(3600)


def stalled_jobs() -> Scenario:
    """Have the reader get two deadlocked jobs to run, next to a Deployment that splits up the free GPUs."""

    def solution(broken: Cluster) -> None:
        # The jobs block each other, so let vision go first. Suspending translate would work too.
        broken.kubectl("delete job translate --ignore-not-found")
        broken.kubectl("wait job/vision --for=condition=complete --timeout=1h")
        # The nodes now have 3, 3 and 4 free GPUs. Ten pods with one GPU fit there, but five pods with two don't.
        manifest = """
        apiVersion: batch/v1
        kind: Job
        metadata:
          name: translate
        spec:
          completionMode: Indexed
          completions: 10
          parallelism: 10
          template:
            spec:
              restartPolicy: Never
              containers:
                - name: main
                  image: example.com/translate:1
                  command: [gpu-workload, --wait-for-peers, --seconds, "600"]
                  resources:
                    limits:
                      nvidia.com/gpu: 1
        """
        broken.kubectl("apply --force -f -", manifest)

    return Scenario(
        start=_start,
        goals=[
            Goal("`vision` is working or has finished.", lambda cluster: _gets_work_done(cluster, "vision")),
            Goal(
                "`translate` is working or has finished.",
                lambda cluster: _gets_work_done(cluster, "translate"),
            ),
            Goal(
                "Both jobs still run the same command, with 6 and 10 GPUs at once.", _both_are_the_same_work
            ),
            Goal(
                "The pods of `inference` and the nodes' GPUs are unchanged.",
                lambda cluster: (
                    len(_inference_pods(cluster)) == _count_original_inference_pods(cluster) == 2
                    and _has_same_gpus(cluster)
                ),
                "`inference` has more than its two original pods, so undo your change to its Deployment.",
            ),
        ],
        needs=["Deployment inference", PLUGIN_DAEMON_SET],
        replaceable=["Job translate"],
        dead_end=_find_dead_end,
        hints=[
            *(
                hint
                for job in JOBS
                for hint in hints_while(
                    partial(_must_be_created_again, job=job),
                    f"`{job.name}` has failed, or has done work that doesn't count toward the goals. Delete the Job, "
                    "and create it again.",
                )
            ),
            *hints_until(
                _both_are_the_same_work,
                "You may change how a job's GPUs are divided among its pods, but not its command or its total, and "
                "all of its pods have to run at the same time.",
            ),
            *hints_while(
                lambda cluster: all(holds_idle_gpus(cluster, job.name) for job in JOBS),
                "Which pods hold GPUs without doing any work, and what are they waiting for?",
                "Suspend one job, and let time pass with `%kubectl wait job/NAME --for=condition=complete "
                "--timeout=1h`.",
            ),
            *hints_while(
                _translate_has_large_pods,
                "If a job is stuck all by itself, count the free GPUs on each node with `get pods -o wide`.",
                "Next to `inference`, the nodes have 3, 3 and 4 GPUs. That is ten, but only four pods with two GPUs "
                "fit, so `translate` has to be created again with smaller pods.",
            ),
            *hints_while(
                lambda cluster: any(is_working(cluster, pod) for pod in pods_of(cluster, "vision")),
                "There aren't enough GPUs for both jobs at once, so let `vision` finish with `broken.advance(600)`.",
            ),
            *hints_while(
                lambda cluster: any(
                    _is_suspended(cluster, job.name) and not _gets_work_done(cluster, job.name)
                    for job in JOBS
                ),
                "A suspended Job has no pods. When it's that job's turn, set its `spec.suspend` back to `false`.",
            ),
        ],
        solution=solution,
        mistakes=[
            _take_turns,
            _delete_inference,
            _drop_the_wait,
            lambda cluster: _replace_translate(cluster, Job("translate", 4, 2)),
        ],
        after_pass=lambda _cluster: (
            "There were two problems. The jobs held each other's GPUs, so one had to step back. And `translate` didn't "
            "fit even then, because its ten free GPUs were split 3, 3 and 4 over the nodes. A queue that only adds up "
            "GPUs would have admitted it, but your `place_gang` wouldn't."
        ),
    )
