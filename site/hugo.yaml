# The documentation as a site that can be searched: make site. Pages keep the places that they have in the repository, so links work in both.
title: Fairlead
baseURL: /
relativeURLs: true
uglyURLs: true
disablePathToLower: true
disableKinds: [section, taxonomy, term, rss, sitemap, "404"]
outputs: {home: [html, json], page: [html]}
resourceDir: dist/hugo
params: {repository: "https://github.com/fairlead/fairlead"}
markup:
  goldmark: {renderer: {unsafe: true}}
  highlight: {noClasses: false}
module:
  mounts:
    - {source: README.md, target: content/_index.md}
    - {source: CHANGELOG.md, target: content/CHANGELOG.md}
    - {source: CONTRIBUTING.md, target: content/CONTRIBUTING.md}
    - {source: SECURITY.md, target: content/SECURITY.md}
    - {source: docs, target: content/docs, files: ["**.md"]}
    - {source: examples, target: content/examples, files: ["**.md"]}
    - {source: clients, target: content/clients, files: ["*/README.md"]}
    - {source: docs, target: static/docs, files: ["*.png"]}
    - {source: internal/apps/dashboard/page, target: static, files: [app.css, icon.svg]}
    - {source: site/layouts, target: layouts}
    - {source: site/static, target: static}
