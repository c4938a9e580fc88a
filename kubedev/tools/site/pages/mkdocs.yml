# generator.py adds the navigation and the path of the theme folder.
site_name: kubedev
site_description: Interactive labs on how Kubernetes manages GPUs and other devices.
use_directory_urls: false
theme:
  name: material
  font: false  # web fonts would need the network
  logo: assets/logo.svg
  favicon: assets/logo.svg
  features: [navigation.sections, navigation.footer, toc.integrate, content.code.copy]
extra_css: [assets/colors.css, assets/site.css, assets/home.css]
extra_javascript:
  - {path: assets/site.js, type: module}
plugins: [search]
markdown_extensions:
  - md_in_html
  - sane_lists
  - tables
  - attr_list
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 2
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # the same anchors as on GitHub
