"""Which shell commands count as running kubectl. A real shell with a stub for kubectl gives the expected answers."""

import os
import subprocess

import pytest

from kubedev.lab._shell_commands import runs_kubectl
from tests.support.system import needs_linux_programs, needs_unix_shell

SCRIPTS = [
    "kubectl get pods",
    "./kubectl get pods",
    "'kubectl' get pods",
    "KUBECONFIG=x kubectl get pods > pods.txt",
    "2>/dev/null kubectl get pods",
    "mkdir -p out && kubectl get pods | head",
    "for n in a b; do kubectl get node $n; done",
    "if ! kubectl version; then :; fi",
    'echo "pods: $(kubectl get pods)"',
    "echo `kubectl get pods`",
    "cat <(kubectl get pods)",
    "echo a | xargs -n 1 kubectl delete pod",
    "echo a | xargs -I {} kubectl delete pod {}",
    pytest.param("env A=1 timeout 5s kubectl get pods", marks=needs_linux_programs),
    "time kubectl get pods",
    "bash -ec 'cd .; kubectl get pods'",
    "eval kubectl get pods",
    "find . -name kubectl -exec kubectl apply -f {} +",
    "kubectl apply -f - <<EOF\nkind: Pod\nEOF",
    "cat <<EOF | kubectl apply -f -\nkind: Pod\nEOF",
    "sh <<EOF\nkubectl get pods\nEOF",
    "# it's a comment\nkubectl \\\n  get pods",
    "mkdir -p out/kubectl",
    "cp kubectl copy; chmod +x kubectl",
    "echo hello > out-kubectl; ls kubectl",
    "echo 'then; kubectl get pods'",
    'echo "a | kubectl get pods"',
    "echo '$(kubectl get pods)'",
    "true # && kubectl get pods",
    "command -v kubectl",
    "env mkdir -p out/kubectl",
    pytest.param("timeout 5 ls kubectl", marks=needs_linux_programs),
    "sh -c 'mkdir -p out/kubectl'",
    "find . -name kubectl",
    "TOOL=./kubectl",
    "cat > notes.sh <<'EOF'\nkubectl get pods\nEOF",
    "echo \\\n  kubectl",
    "for tool in kubectl helm; do echo $tool; done",
]


@needs_unix_shell
@pytest.mark.parametrize("script", SCRIPTS)
def test_only_a_script_that_runs_kubectl_counts(script, tmp_path):
    stub = tmp_path / "kubectl"
    stub.write_text(f'#!/bin/sh\ntouch "{tmp_path}/called"\n', "utf-8")
    stub.chmod(0o755)
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.defpath}"}
    subprocess.run(["bash", "-c", script], cwd=tmp_path, env=environment, capture_output=True, check=False)
    assert runs_kubectl(script) == (tmp_path / "called").exists()


@pytest.mark.parametrize(
    "program", ["Kubectl", "KUBECTL.EXE", r".\kubectl.bat", "CMD /c kubectl", "wsl kubectl"]
)
def test_the_spellings_that_work_on_windows_count(program):
    assert runs_kubectl(f"{program} get pods")
    assert not runs_kubectl(f"echo {program} get pods")
