"""Relative Markdown links resolve, and so do the page names in messages, comments and scripts. External URLs are not fetched."""

import posixpath
import re
import subprocess
from collections import Counter
from pathlib import Path, PurePosixPath
from urllib.parse import unquote, urlsplit

import pytest

ROOT = Path(__file__).resolve().parents[3]
# The first lists the files of an old release; the second contains deliberately broken examples.
EXEMPT = {"tests/lint/first_release.txt", "tests/lint/docs/test_links.py"}
# Cited in src/core.
OCI_SPEC_PAGES = {"descriptor.md", "image-index.md", "manifest.md"}
PAGE_NAME = re.compile(r"(?<![\w./-])([\w./-]*\w\.md)\b(?:#([\w-]+))?")
# URLs, and escapes such as \n that would otherwise become part of the name after them.
NOT_A_NAME = re.compile(r"https?://\S+|\\[nt]")


def parse_markdown(text):
    from markdown_it import MarkdownIt  # the default tier collects this file without the package

    return MarkdownIt("commonmark").enable("table").parse(text)


def tracked_files():
    """Maps each path to its text, which is empty for binary files."""
    listing = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, check=True, capture_output=True, text=True).stdout
    contents = {name: (ROOT / name).read_bytes() for name in listing.split("\0") if (ROOT / name).is_file()}
    return {name: "" if b"\0" in data else data.decode(errors="replace") for name, data in contents.items()}


def heading_anchors(tokens):
    """The anchors that GitHub generates."""
    seen = Counter()
    for i, token in enumerate(tokens):
        if token.type == "heading_open":
            title = "".join(child.content for child in tokens[i + 1].children)
            slug = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            yield f"{slug}-{seen[slug]}" if seen[slug] else slug
            seen[slug] += 1


def relative_links(tokens):
    for token in tokens:
        for child in token.children or []:
            if child.type in ("link_open", "image"):
                url = urlsplit(child.attrGet("href") or child.attrGet("src") or "")
                if not url.scheme and not url.netloc:
                    yield unquote(url.path), unquote(url.fragment)


def resolve(source, target):
    return posixpath.normpath(posixpath.join(posixpath.dirname(source), target)) if target else source


def candidates(source, name, pages):
    """The pages that a name in running text may refer to."""
    yield resolve(source, name)
    yield re.sub(r"^.*/docs/", "docs/", name)  # from the repository root, perhaps behind a variable
    yield resolve("docs/reference/", name)  # links in the code that generates the reference pages
    yield from (page for page in pages if page.startswith("docs/") and page.endswith(f"/{name}"))


def broken_references(files):
    pages = {path: parse_markdown(text) for path, text in files.items() if path.endswith(".md")}
    directories = {str(parent) for path in files for parent in PurePosixPath(path).parents}
    valid = {(path, "") for path in [*files, *directories]}
    valid |= {(path, anchor) for path, tokens in pages.items() for anchor in heading_anchors(tokens)}
    broken = set()
    for source, tokens in pages.items():
        broken |= {(source, target, anchor) for target, anchor in relative_links(tokens) if (resolve(source, target), anchor) not in valid}
    for source, text in files.items():
        if source not in EXEMPT and ".md" in text:
            for name, anchor in PAGE_NAME.findall(NOT_A_NAME.sub(" ", text)):
                if name not in OCI_SPEC_PAGES and not any((path, anchor) in valid for path in candidates(source, name, pages)):
                    broken.add((source, name, anchor))
    return sorted(f"{source}: {target}#{anchor}".removesuffix("#") for source, target, anchor in broken)


def test_links_and_page_names_resolve():
    files = tracked_files()
    assert "docs/README.md" in files
    broken = broken_references(files)
    assert not broken, "broken references:\n" + "\n".join(broken)


def test_the_index_links_every_page():
    files = tracked_files()
    index = "docs/README.md"
    linked = {resolve(index, target) for target, _ in relative_links(parse_markdown(files[index]))}
    assert [path for path in files if path.startswith("docs/") and path.endswith(".md") and path not in linked | {index}] == []


EXAMPLE = {
    "docs/guides/tls.md": "# TLS\n## Use `tls.dir`\n## Check\n## Check\n```sh\n# comment\n```\n[a](#use-tlsdir) [b](#check-1) [c](../../src/)",
    "src/valid.cc": r'fail("see\ndocs/guides/tls.md#check");  // https://example.com/other.md',
}


@pytest.mark.parametrize(
    ("source", "text", "target"),
    [
        ("README.md", "[a](docs/gone.md)", "docs/gone.md"),
        ("README.md", "[a](guides/tls.md)", "guides/tls.md"),
        ("README.md", "[a](docs/guides/tls.md#comment)", "docs/guides/tls.md#comment"),
        ("README.md", "[a](#gone)", "#gone"),
        ("README.md", "[a][b]\n\n[b]: src/gone.cc", "src/gone.cc"),
        ("README.md", "| a |\n|---|\n| ![b](gone.png) |", "gone.png"),
        ("src/main.cc", 'fail("see docs/tls.md.");', "docs/tls.md"),
        ("src/main.cc", "// docs/guides/tls.md#gone", "docs/guides/tls.md#gone"),
        ("scripts/run", "# (gone.md)", "gone.md"),
    ],
)
def test_a_broken_reference_is_reported(source, text, target):
    assert broken_references(EXAMPLE | {source: text}) == [f"{source}: {target}"]
