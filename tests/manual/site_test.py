"""The documentation site, opened from its files in a browser that has no network, and the length of the guides."""

import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

from support import TOP, skip_script

if not all(map(shutil.which, ("mkdocs", "doxygen", "chromium", "chromedriver"))):
    skip_script("mkdocs, doxygen, chromium or chromedriver is not installed")

from support.browser import start_chromium  # noqa: E402

from selenium.webdriver.support.wait import WebDriverWait  # noqa: E402  # isort: skip

sys.path.insert(0, str(TOP / "tools/lib"))
from manual import links, python_api, python_source  # noqa: E402  # isort: skip


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run(
            ["/usr/bin/python3", "-B", "-m", "manual.site", "troupe", cls.site],
            cwd=TOP / "tools/lib",
            check=True,
        )
        cls.browser = cls.enterClassContext(start_chromium())

    def text_of(self, page):
        self.browser.get((self.site / page).as_uri())
        return self.browser.find_element("tag name", "article").text

    def test_search_finds_guides_declarations_and_options(self):
        for words, page in {
            "hyperband": "guides/sweeps.html",
            "CudaStreamGuard": "api/device.html",
            "standby": "cli/head.html",
            "qloguniform": "python/troupe.tune.html",
        }.items():
            with self.subTest(words):
                self.text_of("index.html")
                self.browser.find_element("name", "query").send_keys(words)
                WebDriverWait(self.browser, 120).until(
                    lambda browser, page=page: browser.find_elements(
                        "css selector", f".md-search-result a[href*='{page}']"
                    )
                )

    def test_the_api_has_comments_and_no_private_members(self):
        text = self.text_of("reference/api/options.html")
        self.assertRegex(text, r"ActorOptions& name\(std::string value\);\s+A cluster-wide name")
        self.assertNotIn("name_", text)
        self.assertRegex(self.text_of("reference/api/gang.html"), "class PlacementGroupOptions")
        self.assertIn("class Tensor", self.text_of("reference/api/tensor.html"))

    def test_the_command_reference_has_nested_commands(self):
        self.assertRegex(
            self.text_of("reference/cli/job.html"),
            r"(?s)troupe job submit.*--upload-workdir.*troupe job wait",
        )

    def test_the_python_api_has_signatures_and_no_internal_names(self):
        text = self.text_of("reference/python/troupe.html")
        self.assertRegex(text, r"def put\(value: T\) -> ObjectRef\[T\]\s+Stores a copy of the value")
        self.assertIn("Group.all_reduce", text)
        self.assertNotIn("_native", text)
        self.assertNotIn("finish_upload", self.text_of("reference/python/troupe.train.html"))
        self.assertIn("troupe.serve.handle", self.text_of("reference/python.html"))

    def test_no_page_shows_a_placeholder_of_the_markdown_parser(self):
        self.assertEqual([page.name for page in self.site.rglob("*.html") if "\x02" in page.read_text()], [])

    def test_a_tab_switches_an_example_to_python(self):
        self.assertNotIn("class Statistics:", self.text_of("concepts/actors.html"))
        self.browser.execute_script(
            "arguments[0].click()", self.browser.find_element("xpath", "//article//label[text()='Python']")
        )
        self.assertIn("class Statistics:", self.browser.find_element("tag name", "article").text)


class PythonReference(unittest.TestCase):
    def test_exports_are_followed_and_missing_docstrings_are_named(self):
        sources = {
            "__init__": '''
                """A package."""
                from ._inner import Shape, shape
                alias = shape
                __all__ = ["Shape", "alias", "shape"]''',
            "_inner": '''
                class _Base:
                    def area(self): ...
                class Shape(_Base):
                    """A shape.

                        Shape(1)"""
                    def __init__(self, /, size: int = 1): ...
                def shape(a, /, b: int = 2, *, c=None, **d) -> Shape:
                    """Returns one."""
                def hidden(): ...''',
            "more": '"""More."""\nfrom ._inner import Shape\n__all__ = ["Shape"]',
        }
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "pack").mkdir()
            for name, text in sources.items():
                Path(directory, "pack", f"{name}.py").write_text(textwrap.dedent(text))
            reference = python_api.Reference(python_source.Package(Path(directory)))
            pages = reference.pages()
        self.assertEqual((list(pages), reference.undocumented), (["pack", "pack.more"], ["pack.Shape.area"]))
        for text in (
            "def shape(a, /, b: int = 2, *, c=None, **d) -> Shape",
            "class Shape(size: int = 1)",
            "```python\nShape(1)\n```",
            "pack.md#shape)",
        ):
            self.assertIn(text, pages["pack"])
        self.assertNotIn("hidden", pages["pack"])
        self.assertIn("pack.md#shape_1)", pages["pack.more"])


class Tutorial(unittest.TestCase):
    def test_the_page_has_the_files_of_the_example(self):
        page = (TOP / "docs/end-to-end.md").read_text()
        files = dict(re.findall(r"(?s)<!-- file: (\S+) -->\n```\w*\n(.*?)```", page))
        files["digits.py"] = "\n".join(re.findall(r"(?ms)^```python\n(.*?)^```", page))
        self.assertCountEqual(files, ("CMakeLists.txt", "augmenter.cpp", "digits.py"))
        for name, text in files.items():
            # The page leaves out the empty lines between its blocks.
            example = (TOP / "examples/end_to_end" / name).read_text()
            self.assertEqual(re.findall(".+", text), re.findall(".+", example))
        self.assertLess(files["digits.py"].count("\n"), 100)


class Links(unittest.TestCase):
    def test_broken_links_and_remote_resources_are_found(self):
        with tempfile.TemporaryDirectory() as directory:
            targets = ("#here", "#gone", "a.html#here", "b.html", "https://example.com")
            Path(directory, "a.html").write_text(
                '<p id="here"><img src="//example.com/x">' + "".join(f'<a href="{to}">' for to in targets)
            )
            self.assertEqual(
                list(links.faults(Path(directory))),
                [
                    "a.html: the link to #gone is broken",
                    "a.html: the link to b.html is broken",
                    "a.html loads //example.com/x from the network",
                ],
            )


class Size(unittest.TestCase):
    def test_each_guide_stays_short(self):
        guides = (TOP / "docs" / "guides").glob("*.md")
        self.assertEqual([page.name for page in guides if len(page.read_text().split()) > 1500], [])


if __name__ == "__main__":
    unittest.main()
