# Publishes the website on GitHub Pages. First set Settings > Pages > Source to "GitHub Actions".
name: pages
on:
  push:
    branches: ["**"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  site:
    # By default, the github-pages environment accepts only the default branch, whose name a trigger can't look up.
    if: github.ref == format('refs/heads/{0}', github.event.repository.default_branch)
    runs-on: ubuntu-latest
    timeout-minutes: 45
    concurrency: pages
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - run: pip install -c binder/requirements.txt -c .github/site-constraints.txt -e '.[site]'
      - run: python -m tests.pyodide_folder pyodide
      - run: kubedev site --out site --pyodide pyodide
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site
      - id: deploy
        uses: actions/deploy-pages@v5
