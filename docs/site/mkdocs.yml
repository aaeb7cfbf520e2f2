# Build the site into build/site: mkdocs build -f docs/site/mkdocs.yml
# hooks.py generates the navigation, so a new page needs no entry in this file.
site_name: Skein
docs_dir: ..
site_dir: ../../build/site
use_directory_urls: false
hooks: [hooks.py]
theme:
  name: material
  font: false # load nothing from other sites
  features: [navigation.indexes, navigation.top, search.highlight]
markdown_extensions:
  - admonition
  - pymdownx.superfences
  - pymdownx.highlight
  - toc: {permalink: true}
