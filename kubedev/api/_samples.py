"""Find the labs' sample manifests."""

from pathlib import Path


def sample_manifests() -> dict[str, Path]:
    """Return the samples' paths by name, from the `manifests` folder here if there is one, or else from the package."""
    package = Path(__file__).parents[1]
    for folder in (Path("manifests"), package / "labs/manifests", package.parent / "labs/manifests"):
        if folder.is_dir():
            return {path.stem: path for path in sorted(folder.glob("*.yaml"))}
    return {}
