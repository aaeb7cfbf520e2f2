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
  features: [content.code.copy, navigation.indexes, navigation.top, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: teal
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: teal
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
markdown_extensions:
  - admonition
  - pymdownx.superfences
  - pymdownx.highlight
  - toc: {permalink: true}
