"""A hook of mkdocs: the developers' pages get their own menu, and stay out of the search."""

import json
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig  # type: ignore[import-not-found]
from mkdocs.structure.nav import Link, Navigation  # type: ignore[import-not-found]
from mkdocs.structure.pages import Page  # type: ignore[import-not-found]

DEVELOPERS_SECTION = "For developers"
DEVELOPERS_DIRECTORY = "internals/"


def on_page_context(
    context: dict[str, object], page: Page, nav: Navigation, **_: object
) -> dict[str, object]:
    """Gives the page its own part of the menu, and a link to the other part."""
    (developers,) = (item for item in nav.items if item.title == DEVELOPERS_SECTION)
    if page.file.src_uri.startswith(DEVELOPERS_DIRECTORY):
        items = [developers, Link("The manual", nav.pages[0].url)]
    else:
        items = [item for item in nav.items if item is not developers]
        items.append(Link(DEVELOPERS_SECTION, developers.children[0].url))
    return {**context, "nav": Navigation(items, nav.pages)}


def on_post_build(config: MkDocsConfig) -> None:
    path = Path(config.site_dir) / "search/search_index.json"
    index = json.loads(path.read_text())
    index["docs"] = [
        entry for entry in index["docs"] if not entry["location"].startswith(DEVELOPERS_DIRECTORY)
    ]
    path.write_text(json.dumps(index))
