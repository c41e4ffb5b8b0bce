"""The documentation site, opened from its files in a browser that has no network, and the length of the guides."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from support import TOP, skip_script

if not all(map(shutil.which, ("mkdocs", "doxygen", "chromium", "chromedriver"))):
    skip_script("mkdocs, doxygen, chromium or chromedriver is not installed")

from support.browser import start_chromium  # noqa: E402

from selenium.webdriver.support.wait import WebDriverWait  # noqa: E402  # isort: skip

sys.path.insert(0, str(TOP / "tools/lib"))
from manual import links  # noqa: E402  # isort: skip


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run(["/usr/bin/python3", "-B", "-m", "manual.site", "troupe", cls.site], cwd=TOP / "tools/lib", check=True)
        cls.browser = cls.enterClassContext(start_chromium())

    def text_of(self, page):
        self.browser.get((self.site / page).as_uri())
        return self.browser.find_element("tag name", "article").text

    def test_search_finds_guides_declarations_and_options(self):
        for words, page in {"hyperband": "guides/sweeps.html", "CudaStreamGuard": "api/device.html", "standby": "cli/head.html"}.items():
            with self.subTest(words):
                self.text_of("index.html")
                self.browser.find_element("name", "query").send_keys(words)
                WebDriverWait(self.browser, 120).until(lambda browser, page=page: browser.find_elements("css selector", f".md-search-result a[href*='{page}']"))

    def test_the_api_has_comments_and_no_private_members(self):
        text = self.text_of("reference/api/options.html")
        self.assertRegex(text, r"ActorOptions& name\(std::string value\);\s+A cluster-wide name")
        self.assertNotIn("name_", text)
        self.assertRegex(self.text_of("reference/api/gang.html"), r"PlacementGroupOptions\s+using PlacementGroupOptions = GangOptions;")
        self.assertIn("class Tensor", self.text_of("reference/api/tensor.html"))

    def test_the_command_reference_has_nested_commands(self):
        self.assertRegex(self.text_of("reference/cli/job.html"), r"(?s)troupe job submit.*--upload-workdir.*troupe job wait")


class Links(unittest.TestCase):
    def test_broken_links_and_remote_resources_are_found(self):
        with tempfile.TemporaryDirectory() as directory:
            targets = ("#here", "#gone", "a.html#here", "b.html", "https://example.com")
            Path(directory, "a.html").write_text('<p id="here"><img src="//example.com/x">' + "".join(f'<a href="{to}">' for to in targets))
            self.assertEqual(
                list(links.faults(Path(directory))),
                ["a.html: the link to #gone is broken", "a.html: the link to b.html is broken", "a.html loads //example.com/x from the network"],
            )


class Size(unittest.TestCase):
    def test_each_guide_stays_short(self):
        guides = (TOP / "docs" / "guides").glob("*.md")
        self.assertEqual([page.name for page in guides if len(page.read_text().split()) > 1500], [])


if __name__ == "__main__":
    unittest.main()
