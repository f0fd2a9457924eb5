"""Collects the pages of the manual, and the files that they link to, in a source directory for mdBook.

    python3 .ci/book/collect.py DIRECTORY

The pages are written for a checkout, where a link can lead to any file. A book has only what its SUMMARY.md lists. So
each linked file becomes a page too, and SUMMARY.md is derived from docs/README.md: a heading there begins a part, and a
list item that begins with a link is a chapter. Run this in the top directory.
"""

import os
import re
import shutil
import sys
from pathlib import Path

MANUAL = Path("docs")
START_PAGE = MANUAL / "README.md"
IMAGE_SUFFIXES = {".gif", ".jpg", ".png", ".svg"}

LIST_ITEM = re.compile(r"(?P<indent> *)- \[(?P<title>.+?)\]\((?P<path>[^)#]+)\)")
# Code is matched too, so that what looks like a link within it stays unchanged. A target with a colon is a URL.
CODE_OR_LINK = re.compile(r"(?P<ticks>`+).+?(?P=ticks)|\]\((?P<path>[^)#:\s]+)(?=[)#])", re.DOTALL)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    directory = Path(sys.argv[1])

    listed = {START_PAGE}
    summary = [link("Contents", START_PAGE), *chapters(START_PAGE, "", listed)]
    unlisted = sorted(set(MANUAL.rglob("*.md")) - listed)
    if unlisted:
        sys.exit("\n".join(f"manual: the navigation lacks {page}; list it in {index_of(page)}" for page in unlisted))

    copied = copy_with_linked_files(listed, directory)
    others = [f"- {link(str(file), file)}" for file in sorted(copied - listed) if file.suffix not in IMAGE_SUFFIXES]
    write(directory / "files.md", ["# Linked files", "", "The manual links to these files of the repository.", "", *others])
    write(directory / "SUMMARY.md", [*summary, "- [Linked files](files.md)", *(f"  {item}" for item in others)])


def chapters(index: Path, indent: str, listed: set[Path]) -> list[str]:
    """Returns the lines of SUMMARY.md for the lists of a README.md, and adds their pages to `listed`."""
    lines = []
    for line in read(index).splitlines():
        if line.startswith("## ") and index == START_PAGE:
            lines += ["", line.removeprefix("#"), ""]
        elif item := LIST_ITEM.match(line):
            page = resolve(index, item["path"])
            if page in listed:
                sys.exit(f"manual: {index} lists {page} a second time")
            listed.add(page)
            lines.append(f"{indent}{item['indent']}- {link(item['title'], page)}")
            if page.name == "README.md" and page.is_relative_to(MANUAL):
                lines += chapters(page, f"{indent}{item['indent']}  ", listed)
    return lines


def index_of(page: Path) -> Path:
    """Returns the README.md that should list a page."""
    nearest = page.with_name("README.md")
    return nearest if nearest != page and nearest.exists() else START_PAGE


def copy_with_linked_files(pages: set[Path], directory: Path) -> set[Path]:
    """Copies the pages and all that a reader can reach from them. Returns the paths of the originals."""
    found = set(pages)
    copied: set[Path] = set()
    while pending := found - copied:
        file = min(pending)
        copy = directory / path_in_book(file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix in IMAGE_SUFFIXES:
            shutil.copyfile(file, copy)
        elif file.suffix == ".md":
            write(copy, [with_links_of_book(file, found)])
        else:
            write(copy, source_page(file))
        copied.add(file)
    return copied


def with_links_of_book(page: Path, found: set[Path]) -> str:
    """Returns the text of a page with links that work in the book, and adds their targets to `found`."""

    def replace(match: re.Match[str]) -> str:
        if match["path"] is None:
            return match[0]
        target = resolve(page, match["path"])
        found.add(target)
        return "](" + os.path.relpath(path_in_book(target), path_in_book(page).parent)

    return CODE_OR_LINK.sub(replace, read(page))


def source_page(path: Path) -> list[str]:
    """Returns a page that shows the text of a file, or the entries of a directory."""
    if path.is_dir():
        text = "\n".join(entry.name + ("/" if entry.is_dir() else "") for entry in sorted(path.iterdir()))
    else:
        text = read(path).rstrip()
    # Longer than the fences in doc comments.
    fence = "`" * 6
    return [f"# {path.name}", "", f"This is `{path}` in the repository.", "", fence + (path.suffix[1:] or "text"), text, fence]


def resolve(page: Path, target: str) -> Path:
    """Returns the path that a link leads to, from the top directory. Exits if the repository lacks it."""
    path = Path(os.path.normpath(page.parent / target))
    if path.is_absolute() or ".." in path.parts or not path.exists():
        sys.exit(f"manual: {page} links to {target}, which is not in the repository")
    return path / "README.md" if (path / "README.md").exists() else path


def path_in_book(file: Path) -> Path:
    if file.suffix != ".md" and file.suffix not in IMAGE_SUFFIXES:
        # book.toml leaves this directory out of the search.
        return Path("source", f"{file}.md")
    path = file.relative_to(MANUAL) if file.is_relative_to(MANUAL) else "repository" / file
    return path.with_name("index.md") if path.name == "README.md" else path


def link(title: str, file: Path) -> str:
    return f"[{title}]({path_in_book(file)})"


def read(file: Path) -> str:
    return file.read_text(encoding="utf-8")


def write(file: Path, lines: list[str]) -> None:
    file.write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
