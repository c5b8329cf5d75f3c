# The manual as a web site; deploy/build-site builds it. hooks.py adds the navigation and the style of the anchors.
site_name: Holdfast
docs_dir: ../../docs
use_directory_urls: false # Links name the .html files, so they work without a server.
hooks: [hooks.py]

# The themes of mkdocs search in a web worker, which browsers do not start for a page that is opened from disk.
theme:
  name: null
  custom_dir: theme
  search_index_only: true
  include_search_page: false

markdown_extensions:
  - toc: {permalink: "#"}
  - sane_lists
  - pymdownx.highlight: {guess_lang: false}
  - pymdownx.superfences # Unlike the built-in extension, it also finds code blocks inside lists.
